#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: mr/service
# Jobs that people bring from Hadoop, mrjob, Manta and `xargs -P`, all submitted at once. After each come the
# shell tools that do the same on one machine. More jobs are in the other files from 501 on.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
mkdir jobs want visits books shop web photos scripts points todo logs sensors
tab=$(printf '\t')
export LC_ALL=C

job() { cat >"jobs/$1.job"; } # NAME: its specification is on standard input
gives() { sort >"want/$1"; }  # NAME: the lines of its result are there, in any order
counted() { sort | uniq -c | sed 's/^ *\([0-9]*\) \(.*\)/\2\t\1/'; }
top() { counted | sort -t "$tab" -k2,2nr -k1,1 | head -n "$1"; }

# --- visits of a web site: time, user, page, milliseconds -------------------------------------------------

for day in 1 2 3; do
    awk -v day="$day" -v OFS='\t' 'BEGIN {
        srand(day)
        for (i = day * 86400; i < day * 86400 + 80000; i += 90)
            print i, "user" int(rand() * 40), "/page" int(rand() * rand() * 30), int(rand() * 500) }' >"visits/day$day"
done

# Sessions: one ends when its user does nothing for half an hour. User, begin, pages.
job sessions <<'JOB'
input:  /visits
map:    awk -v OFS='\t' '{ print $2, $1 }'
sort:   -k1,1 -k2,2n
reduces: 3
reduce:
    awk -v OFS='\t' '
        $1 != user || $2 > last + 1800 { if (n) print user, begin, n; user = $1; begin = $2; n = 0 }
        { last = $2; n++ }
        END { if (n) print user, begin, n }'
JOB
sort -n visits/* | awk -v OFS='\t' '
    $1 > last[$2] + 1800 { begin[$2] = $1 }
    { last[$2] = $1; n[$2 OFS begin[$2]]++ }
    END { for (session in n) print session, n[session] }' | gives sessions

# How many different users came on each day?
job visitors <<'JOB'
input:  /visits
map:    awk -v OFS='\t' '{ print int($1 / 86400), $2 }'
reduce: @uniq

then:
map:    cut -f 1
reduce: @count
JOB
for day in 1 2 3; do echo "$day$tab$(cut -f 2 visits/day$day | sort -u | wc -l)"; done | gives visitors

# The median of the time that each page took.
job median <<'JOB'
input:  /visits
map:    cut -f 3,4
sort:   -k1,1 -k2,2n
reduce:
    awk -v OFS='\t' '
        $1 != page { if (n) print page, ms[int((n + 1) / 2)]; page = $1; n = 0 }
        { ms[++n] = $2 }
        END { if (n) print page, ms[int((n + 1) / 2)] }'
JOB
cut -f 3 visits/* | sort -u | while read -r page; do
    grep -h "$page$tab" visits/* | cut -f 4 | sort -n >ms
    echo "$page$tab$(sed -n "$((($(wc -l <ms) + 1) / 2))p" ms)"
done | gives median

# A file for each user: when did this user see which page?
job by-user <<'JOB'
input:  /visits
map:    awk -v OFS='\t' '{ print $2, $1, $3 }'
sort:   -k1,1 -k2,2n
reduce: awk '{ print $2, $3 >> (ENVIRON["MR_OUT"] "/" $1 ".txt") }'
output: /users
JOB
sort -n visits/* | awk '{ print $2 ".txt:" $1, $3 }' | gives by-user

# --- texts ------------------------------------------------------------------------------------------------

for i in 1 2 3 4 5 6; do # the letters of a word are the digits of a number; small ones are frequent
    awk -v n="$i" 'BEGIN { srand(n); for (i = 0; i < 700; i++) print int(rand() * rand() * rand() * 999) + n * 3 }' |
        tr 0-9 'aeinorstlp' | paste -s -d ' ' | fold -s -w 70 >"books/book$i.txt"
done

# The three words that tell most about each book (tf-idf): frequent in this one, and in few others.
job telling <<'JOB'
input:  /books
split:  file
map:
    tr -cs a-z '\n' | awk -v OFS='\t' -v book="$(basename "$MR_INPUT")" '
        { n[$1]++ }
        END { for (word in n) print word, book, n[word], NR }'
env:    BOOKS=6
reduce:
    awk -v OFS='\t' '
        function tell(i) { for (i = 1; i <= n; i++) print book[i], word, share[i] * log(ENVIRON["BOOKS"] / n) }
        $1 != word { tell(); word = $1; n = 0 }
        { book[++n] = $2; share[n] = $3 / $4 }
        END { tell() }'

then:
sort:   -k1,1 -k3,3nr -k2,2
reduce: awk '$1 != book { book = $1; n = 0 } n++ < 3'
JOB
for book in books/*; do tr -cs a-z '\n' <"$book" | sed "s,^,$(basename "$book") ,"; done >words
awk -v OFS='\t' '
    { all[$1]++; if (!n[$1 OFS $2]++) books[$2]++ }
    END { for (k in n) { split(k, w, OFS); print k, n[k] / all[w[1]] * log(6 / books[w[2]]) } }' words |
    sort -k1,1 -k3,3nr -k2,2 | awk '$1 != book { book = $1; n = 0 } n++ < 3' | gives telling

# The pairs of words that follow each other most often.
job pairs <<'JOB'
input:  /books/*.txt
map:    tr -cs a-z '\n' | awk 'NR > 1 { print last, $1 } { last = $1 }'
reduce: @top 5
JOB
awk '$1 == book { print last, $2 } { book = $1; last = $2 }' words | top 5 | gives pairs

# Words of the same letters.
job anagrams <<'JOB'
input:  /books
map:    tr -cs a-z '\n' | perl -lne 'print join("", sort split //), "\t$_"'
reduce: @uniq

then:
reduce:
    awk -F'\t' '
        $1 != letters { if (n > 1) print words; letters = $1; words = $2; n = 1; next }
        { words = words " " $2; n++ }
        END { if (n > 1) print words }'
JOB
cut -d ' ' -f 2 words | sort -u | perl -lne '
    push @{$words{join "", sort split //}}, $_;
    END { @$_ > 1 and print "@$_" for values %words }' | gives anagrams

# --- a shop -----------------------------------------------------------------------------------------------

seq 60 | awk -v OFS=, '{ print $1, "name" $1, substr("ATBECHDE", $1 % 4 * 2 + 1, 2) }' >shop/customers.csv
seq 2000 | awk -v OFS=, '{ print "o" $1, $1 * 7 % 70, $1 % 13 + 0.95 }' >shop/orders.csv

# What did the customers of each country pay? Two tables are joined by the customer's number.
job countries <<'JOB'
input:  /shop/customers.csv /shop/orders.csv
sep:    COMMA
map:
    case $MR_INPUT in
    */customers.csv) cut -d , -f 1,3 ;;
    */orders.csv)    cut -d , -f 2,3 ;;
    esac
reduce: @join

then:
sep:    COMMA
map:    cut -d , -f 2,3
reduce: @sum
JOB
awk -F, -v OFS=, 'NR == FNR { of[$1] = $3; next } $2 in of { sum[of[$2]] += $3 }
    END { for (c in sum) printf "%s,%.2f\n", c, sum[c] }' shop/customers.csv shop/orders.csv | gives countries

# Who has ordered nothing?
job silent <<'JOB'
input:  /shop/customers.csv /shop/orders.csv
sep:    COMMA
map:    if [ "$MR_INPUT" = /shop/orders.csv ]; then cut -d , -f 2; else cat; fi
reduce: @join -v 1
JOB
awk -F, 'NR == FNR { ordered[$2]; next } !($1 in ordered)' shop/orders.csv shop/customers.csv | gives silent

# --- graphs -----------------------------------------------------------------------------------------------

seq 80 | awk '{ print "p" $1 "\t1\tp" $1 * 7 % 80 + 1 " p" $1 % 9 + 1 " p" $1 * $1 % 80 + 1 }' >web/pages

# The pages that most others link to.
job linked <<'JOB'
input:  /web/pages
map:    cut -f 3 | tr ' ' '\n'
reduce: @top 5
JOB
cut -f 3 web/pages | tr ' ' '\n' | top 5 | gives linked

# Two steps of PageRank. A page gives its rank to those that it links to, in equal shares.
cat >scripts/share.awk <<'AWK'
BEGIN { FS = OFS = "\t" }
{
    print $1, "links", $3
    n = split($3, to, " ")
    for (i = 1; i <= n; i++)
        print to[i], $2 / n
}
AWK
cat >scripts/rank.awk <<'AWK'
BEGIN { FS = OFS = "\t" }
$1 != page { tell(); page = $1; sum = 0; links = "" }
$2 == "links" { links = $3; next }
{ sum += $2 }
END { tell() }
function tell() { if (page) print page, 0.15 + 0.85 * sum, links }
AWK
job ranks <<'JOB'
input:  /web/pages
files:  /scripts/share.awk /scripts/rank.awk
map:    awk -f share.awk
sort:   -k1,1 -k2,2
reduce: awk -f rank.awk

then:
files:  /scripts/share.awk /scripts/rank.awk
map:    awk -f share.awk
sort:   -k1,1 -k2,2
reduce: awk -f rank.awk
JOB
step() { awk -f scripts/share.awk | sort -t "$tab" -k1,1 -k2,2 | awk -f scripts/rank.awk; }
step <web/pages | step | gives ranks

# Which friends do two people have in common? Lines of a person and all friends.
seq 30 | awk '{ printf "ann" $1; for (i = 1; i < 30; i++) if ($1 * i % 7 == 3) printf " ann" i; print "" }' >web/friends
job common <<'JOB'
input:  /web/friends
map:    awk '{ for (i = 2; i <= NF; i++) for (k = i + 1; k <= NF; k++) print $i " " $k "\t" $1 }'
sort:   -k1,1 -k2,2
reduce:
    awk -F'\t' '
        $1 != two { if (two) print two "\t" friends; two = $1; friends = $2; next }
        { friends = friends " " $2 }
        END { if (two) print two "\t" friends }'
JOB
sort web/friends | awk '
    { for (i = 2; i <= NF; i++) for (k = i + 1; k <= NF; k++) all[$i " " $k "\t"] = all[$i " " $k "\t"] " " $1 }
    END { for (two in all) print two substr(all[two], 2) }' | gives common

# --- measurements -----------------------------------------------------------------------------------------

# The hottest day of each year, from columns of a fixed width; 9999 says that nothing was measured.
seq 3000 | awk '{ printf "%d%04d%+05d\n", 1990 + $1 % 9, $1, $1 % 50 ? $1 * 31 % 700 - 250 : 9999 }' >points/weather
job hottest <<'JOB'
input:  /points/weather
map:    grep -v 9999 | sed 's/^\(....\)..../\1\t/'
reduce: @max
JOB
for year in $(seq 1990 1998); do
    echo "$year$tab$(grep "^$year" points/weather | grep -v 9999 | cut -c 9- | sort -n | tail -n 1 | sed "s,+0*,,")"
done | gives hottest

# A step of k-means: each point goes to the nearest centre, and the middle of these points is the next centre.
awk 'BEGIN { srand(7); for (i = 0; i < 2000; i++) print int(rand() * 1000), int(rand() * 1000) }' >points/all
printf '200 300\n700 100\n600 900\n' >points/centres
job centres <<'JOB'
input:  /points/all
files:  /points/centres
map:
    awk -v OFS='\t' '
        NR == FNR { x[NR] = $1; y[NR] = $2; n = NR; next }
        {
            for (i = 1; i <= n; i++) {
                d = ($1 - x[i]) ^ 2 + ($2 - y[i]) ^ 2
                if (i == 1 || d < least) { least = d; best = i }
            }
            print best, $1, $2
        }' centres -
reduce:
    awk '
        $1 != c { if (n) print c, x / n, y / n; c = $1; x = y = n = 0 }
        { x += $2; y += $3; n++ }
        END { if (n) print c, x / n, y / n }'
JOB
awk '{
    a = ($1 - 200) ^ 2 + ($2 - 300) ^ 2; b = ($1 - 700) ^ 2 + ($2 - 100) ^ 2; c = ($1 - 600) ^ 2 + ($2 - 900) ^ 2
    print (a <= b && a <= c ? 1 : b <= c ? 2 : 3), $0 }' points/all | sort >nearest
for c in 1 2 3; do
    grep "^$c" nearest | awk '{ x += $2; y += $3 } END { print $1, x / NR, y / NR }'
done | gives centres

# --- files ------------------------------------------------------------------------------------------------

for i in $(seq 12); do seq $((i % 9)) 400 | tr 0-9 '\000\377\010\177\200' | head -c 1200 >photos/"$i.rgb"; done

# The most frequent colours of raw images, whose dots are three bytes each.
job colours <<'JOB'
input:  /photos/*.rgb
format: fixed 3 to line
map:    od -An -v -tu1 -w3
reduce: @top 3
JOB
cat photos/*.rgb | od -An -v -tu1 -w3 | top 3 | gives colours

# Files that are there more than once.
job twins <<'JOB'
input:  /photos/**
split:  file
map:    echo "$(sha256sum | cut -c 1-64) $MR_INPUT"
reduce: uniq -w 64 -D
JOB
sha256sum photos/* | sort | uniq -w 64 -D | sed 's,  , /,' | gives twins

# A command for each piece of work, as with `xargs -P`: there is a file for each, and one to be made.
for n in 1 2 3 4 5 6 7 8; do echo "$((n * 1000000007)) $((n * n * 1000003))" >todo/$n; done
job factors <<'JOB'
input:  /todo
split:  file
map:    read -r a b; factor "$a" "$b" > "$MR_OUT/$(basename "$MR_INPUT").txt"
output: /factors
JOB
for n in 1 2 3 4 5 6 7 8; do xargs factor <todo/$n | sed "s/^/$n.txt:/"; done | gives factors

# --- logs -------------------------------------------------------------------------------------------------

for day in 1 2 3; do
    seq 2000 | awk -v day="$day" '{
        printf "10.%d.0.%d - - [0%d/Dec/2026:%02d:00:00 +0000] ", $1 % 5, $1 % 250, day, $1 / 100
        printf "\"GET /p%d HTTP/1.1\" %d %d\n", $1 % 40, $1 % 17 ? 200 : 500 + $1 % 4, $1 * 13 }' >"logs/access.$day"
done

# How often did a web server fail in each hour? Older logs are compressed.
job errors <<'JOB'
input:  /logs/access.*
map:    awk '$9 >= 500 { print substr($4, 2, 14) }'
reduce: @count
JOB
grep -h '" 5.. ' logs/* | cut -d '[' -f 2 | cut -c 1-14 | counted | gives errors

# The bytes that went to each country: a Python script reads JSON, and a table that lies beside the data.
awk '{ print "{\"ip\": \"" $1 "\", \"status\": " $9 ", \"bytes\": " $10 "}" }' logs/access.1 >logs/1.json
printf '10.0,Austria\n10.1,Belgium\n10.2,Chile\n10.3,Denmark\n' >points/nets.csv
cat >scripts/countries.py <<'PY'
#!/usr/bin/env python3
import csv, json, sys

country = dict(csv.reader(open('nets.csv')))
for line in sys.stdin:
    request = json.loads(line)
    net = '.'.join(request['ip'].split('.')[:2])
    print(country.get(net, 'elsewhere'), request['bytes'], sep='\t')
PY
chmod 755 scripts/countries.py
job traffic <<'JOB'
input:  /logs/*.json
files:  /scripts/countries.py /points/nets.csv
map:    ./countries.py
reduce: @sum
JOB
sed 's/.*"\(10\.[0-9]*\)\..*bytes": \([0-9]*\).*/\1,\2/' logs/1.json |
    awk -F, 'NR == FNR { of[$1] = $2; next } { sum[$1 in of ? of[$1] : "elsewhere"] += $2 }
        END { for (c in sum) print c "\t" sum[c] }' points/nets.csv - | gives traffic

# The newest reading of each sensor, at any time: files come and go, and the result follows them.
for room in attic cellar hall; do seq 50 | awk -v room=$room '{ print room, $1, $1 * 7 % 30 }' >sensors/$room; done
job now <<'JOB'
input:  /sensors
sep:    SPACE
sort:   -k1,1 -k2,2nr
reduce: awk '$1 != room { print; room = $1 }'
mode:   keep
every:  1s
JOB
newest() { sort -k1,1 -k2,2nr "$1"/* | awk '$1 != room { print; room = $1 }'; }
newest sensors | gives now

# ----------------------------------------------------------------------------------------------------------

cluster_start 3
cluster_mount "$T/mnt" || fail "mount"
gzip logs/access.1
cp -r books logs photos points scripts sensors shop todo visits web mnt/ || fail "cp"
set -- jobs/*.job
say "$# jobs at once"
cp "$@" mnt/jobs/ || fail "$(cat mnt/jobs/last-error)"

result() { # NAME: the lines of its parts, and those of its files with their names before them
    (cd "mnt/jobs/$1/out" && cat part-* && find . -name '*.txt' | sed 's,^\./,,' | xargs -r grep -H .) | sort
}
for spec; do
    name=$(basename "$spec" .job)
    timeout 100 cat "mnt/jobs/$name/wait" | grep -q '^done\|^kept' || fail "$name: $(cat "mnt/jobs/$name/error")"
    result "$name" | diff "want/$name" - || fail "$name gives something else than the shell"
done
for name in factors users; do [ -n "$(ls mnt/$name)" ] || fail "no result in /$name"; done

say "a sensor is removed, one is new, and one has been read again"
rm mnt/sensors/attic
echo 'roof 1 3' >mnt/sensors/roof
echo 'hall 51 19' >>mnt/sensors/hall
newest mnt/sensors >want/now
follows() { result now | cmp - want/now; }
wait_for 30 follows || fail "$(cat mnt/jobs/now/status mnt/jobs/now/error)"
unmount "$T/mnt" || fail "unmount"

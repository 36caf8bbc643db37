/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tables.c - writes the input of tables.sh to standard output. The same arguments give the same bytes.
 *
 *   tables FILE MEGABYTES [SEED]          FILE is one of the names in main
 *
 * Rows are in the order of time and cover 30 days. Pages and cities have a skewed distribution.
 * There is a customer for each 4000 bytes of sales, so customers.csv is much smaller than MEGABYTES.
 * orders.csv and payments.csv have that size together.
 */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PAGES    200000
#define STATIONS 413
#define CITIES   2000
#define SECONDS  (UINT64_C(30) * 86400)
#define PICK(a)  ((a)[below(sizeof(a) / sizeof *(a))])

static const char *const countries[] = {"US", "DE", "FR", "GB", "IN", "BR", "JP", "CA",
                                        "ES", "IT", "NL", "PL", "SE", "MX", "AU", "KR"};
static const char *const words[] = {"amber", "birch",  "cedar", "delta",  "ember", "fjord",
                                    "grove", "harbor", "iris",  "jasper", "kelp",  "lagoon",
                                    "maple", "north",  "oak",   "prairie"};

static uint64_t state, size, written, customers, orders;
static char row[1024], *at = row;

static uint64_t below(uint64_t n)
{
    state = state * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (state >> 32) * n >> 32;
}

/* Each power of two is equally likely, which is close to Zipf's law. */
static uint64_t skewed(uint64_t n)
{
    uint64_t low = UINT64_C(1) << below(64 - (unsigned)__builtin_clzll(n));
    return (low - 1 + below(low)) % n;
}

static void text(const char *s)
{
    at = stpcpy(at, s);
}

/* The prefix, then the number with at least so many digits. */
static void number(const char *prefix, uint64_t v, int digits)
{
    char reversed[20];
    int n = 0;
    text(prefix);
    for (; v || n < digits; v /= 10)
        reversed[n++] = (char)('0' + v % 10);
    while (n)
        *at++ = reversed[--n];
}

static uint64_t second(void)
{
    return written * SECONDS / size;
}

static void time_of_day(const char *prefix)
{
    number(prefix, second() / 3600 % 24, 2);
    number(":", second() / 60 % 60, 2);
    number(":", second() % 60, 2);
}

static void page(void)
{
    uint64_t n = skewed(PAGES);
    text(n % 3 ? "/products/" : "/blog/2026/");
    text(words[n % 16]);
    text("-");
    text(words[n / 16 % 16]);
    number("-", n, 1);
    text(".html");
}

static void sale(uint64_t i)
{
    static const char *const kinds[] = {" lamp",          " table",        " notebook",
                                        " chair",         " shelf",        " desk, large",
                                        " mug, set of 4", " 27\"\" screen"};
    uint64_t city = skewed(CITIES), kind = below(8);
    number("", 10000000 + i, 1);
    number(",2026-09-", 1 + second() / 86400, 2);
    time_of_day(" ");
    number(",", 1 + below(customers + customers / 50), 1); /* some are not in customers.csv */
    text(",");
    text(countries[city % 16]);
    text(",");
    text(words[city / 16 % 16]);
    number("ton ", city / 256, 1);
    text(kind > 4 ? ",\"" : ",");
    text(PICK(words));
    text(kinds[kind]);
    number(kind > 4 ? "\"," : ",", 1 + skewed(20), 1);
    number(below(30) ? "," : ",-", skewed(2000), 1);
    number(".", below(100), 2);
}

static void customer(uint64_t i)
{
    static const char *const segments[] = {"consumer", "business", "education", "government"};
    number("", i + 1, 1);
    text(",\"");
    text(PICK(words));
    text("son, ");
    text(PICK(words));
    text("\",");
    text(PICK(segments));
    number(",", 2005 + below(21), 4);
}

static void request(uint64_t i)
{
    static const char *const agents[] = {
        "Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0",
        "Mozilla/5.0 (iPhone; CPU iPhone OS 17_5 like Mac OS X) Mobile/15E148", "curl/8.5.0"};
    (void)i;
    number("10.", below(256), 1);
    number(".", below(256), 1);
    number(".", below(256), 1);
    number(" - u", 1 + below(customers), 1);
    number(" [", 1 + second() / 86400, 2);
    time_of_day("/Sep/2026:");
    text(below(10) ? " +0000] \"GET " : " +0000] \"POST ");
    page();
    number(below(20) ? " HTTP/1.1\" 200 " : " HTTP/1.1\" 404 ", 200 + skewed(100000), 1);
    text(" \"-\" \"");
    text(PICK(agents));
    text("\"");
}

static void event(uint64_t i)
{
    static const char *const types[] = {"view", "click", "scroll", "search", "cart", "purchase"};
    number("{\"id\":", i, 1);
    number(",\"time\":\"2026-09-", 1 + second() / 86400, 2);
    time_of_day("T");
    text("Z\",\"type\":\"");
    text(PICK(types));
    number("\",\"user\":{\"id\":", 1 + below(customers), 1);
    text(",\"country\":\"");
    text(countries[skewed(16)]);
    text("\"},\"page\":\"");
    page();
    text(below(8) ? "\",\"tags\":[\"" : "\",\"query\":\"\\\"caf\\u00e9\\\"\",\"tags\":[\"");
    text(PICK(words));
    number("\"],\"ms\":", skewed(5000), 1);
    text("}");
}

/* After the One Billion Row Challenge. Names have 4 to 18 bytes, and a few are not ASCII. */
static void measurement(uint64_t i)
{
    uint64_t station = below(STATIONS);
    int64_t tenths = (int64_t)(station % 300 + below(250));
    tenths -= (int64_t)below(250);
    (void)i;
    text(station % 25 ? "" : "São ");
    text(words[station % 16]);
    text(station % 3 ? "" : words[station / 3 % 16]);
    *at++ = (char)('a' + station / 16);
    number(tenths < 0 ? ";-" : ";", (uint64_t)llabs(tenths) / 10, 1);
    number(".", (uint64_t)llabs(tenths) % 10, 1);
}

/* After the table of h2oai's db-benchmark. */
static void observation(uint64_t i)
{
    (void)i;
    number("id", 1 + below(100), 3);
    number(",id", 1 + below(100), 3);
    number(",id", 1 + below(customers), 10);
    number(",", 1 + below(100), 1);
    number(",", 1 + below(100), 1);
    number(",", 1 + below(customers), 1);
    number(",", 1 + below(5), 1);
    number(",", 1 + below(15), 1);
    number(",", below(100), 1);
    number(".", below(1000000), 6);
}

static void date(uint64_t day) /* months have 28 days */
{
    number(",", 1992 + day / 336, 4);
    number("-", 1 + day / 28 % 12, 2);
    number("-", 1 + day % 28, 2);
}

static void order_details(void)
{
    date(below(2300));
    number(",", 1 + below(customers), 1);
    text(",");
    text(PICK(words));
    text(" ");
    text(PICK(words));
    number(",", below(200000), 1);
    number(".", below(100), 2);
}

/* Neither side of the join is sorted. The factor is prime, so each number comes once. */
static void order(uint64_t i)
{
    number("", 10000000 + i * UINT64_C(2654435761) % orders, 1);
    order_details();
}

static void payment(uint64_t i)
{
    (void)i;
    number("", 10000000 + below(orders + orders / 10), 1);
    order_details();
}

/* After TPC-H. */
static void line_item(uint64_t i)
{
    uint64_t day = below(2330);
    number("", 1 + i / 4, 1);
    number(",", 1 + below(200000), 1);
    number(",", 1 + below(10000), 1);
    number(",", 1 + i % 4, 1);
    number(",", 1 + below(50), 1);
    number(",", 900 + below(100000), 1);
    number(".", below(100), 2);
    number(",0.", below(11), 2);
    number(",0.", below(9), 2);
    text(day > 1160 ? ",N,O" : day > 1145 ? ",N,F" : below(2) ? ",A,F" : ",R,F");
    date(day);
    date(day + below(60));
    date(day + below(30));
    text(below(2) ? ",DELIVER IN PERSON,TRUCK," : ",COLLECT COD,AIR,");
    for (int n = 0; n < 4; n++) {
        text(n ? " " : "");
        text(PICK(words));
    }
}

static void end_row(void)
{
    *at++ = '\n';
    written += fwrite_unlocked(row, 1, (size_t)(at - row), stdout);
    at = row;
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name, *header;
        void (*row)(uint64_t i);
        const uint64_t *rows; /* NULL: as many as fill the size */
    } tables[] = {
        {"sales.csv", "order,time,customer,country,city,product,quantity,amount", sale},
        {"customers.csv", "id,name,segment,since", customer, &customers},
        {"access.log", NULL, request},
        {"events.jsonl", NULL, event},
        {"stations.txt", NULL, measurement},
        {"groups.csv", "id1,id2,id3,id4,id5,id6,v1,v2,v3", observation},
        {"orders.csv", "id,ordered,customer,product,price", order, &orders},
        {"payments.csv", "id,paid,account,bank,amount", payment, &orders},
        {"lineitem.csv",
         "orderkey,partkey,suppkey,linenumber,quantity,price,discount,tax,returnflag,"
         "linestatus,shipdate,commitdate,receiptdate,shipinstruct,shipmode,comment",
         line_item},
    };
    size = argc > 2 ? strtoull(argv[2], NULL, 10) * 1000000 : 0;
    state = argc > 3 ? strtoull(argv[3], NULL, 10) : 1;
    customers = size / 4000;
    orders = size / 96;
    for (size_t t = 0; size && t < sizeof tables / sizeof *tables; t++) {
        if (strcmp(argv[1], tables[t].name) != 0)
            continue;
        if (tables[t].header) {
            text(tables[t].header);
            end_row();
        }
        const uint64_t *rows = tables[t].rows;
        for (uint64_t i = 0; (rows ? i < *rows : written < size) && !ferror(stdout); i++) {
            tables[t].row(i);
            end_row();
        }
        return fflush(stdout) != 0 || ferror(stdout);
    }
    fprintf(stderr, "usage: tables FILE MB [SEED]\n");
    return 2;
}

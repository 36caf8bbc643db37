# Makes each line of a file a C string.
s/["\\]/\\&/g
s/.*/"&\\n"/

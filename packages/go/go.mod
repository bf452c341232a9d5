module concord-check

go 1.19

module example.com/excuses

go 1.26

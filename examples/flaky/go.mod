module example.com/flaky

go 1.27

module example.com/aimed

go 1.27

require example.com/limiter v0.0.0

replace example.com/limiter => ./limiter

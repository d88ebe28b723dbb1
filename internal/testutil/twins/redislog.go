package twins

import (
	"context"

	"github.com/redis/go-redis/v9"
)

// SilenceRedis discards the log of go-redis, which has a line for every failed dial.
func SilenceRedis() { redis.SetLogger(noLog{}) }

type noLog struct{}

func (noLog) Printf(context.Context, string, ...any) {}

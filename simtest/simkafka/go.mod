module github.com/fencepost-sim/fencepost/simtest/simkafka

go 1.27.0

require (
	github.com/fencepost-sim/fencepost v0.0.0-20261231235936-91df758fa485
	github.com/twmb/franz-go v1.22.6
	github.com/twmb/franz-go/pkg/kfake v0.0.0-20260918054303-01f206a7e32c
	github.com/twmb/franz-go/pkg/kmsg v1.15.3
)

require (
	github.com/klauspost/compress v1.21.1 // indirect
	github.com/pierrec/lz4/v4 v4.2.1 // indirect
)

replace github.com/fencepost-sim/fencepost => ../..

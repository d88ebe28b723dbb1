package payload_test

import (
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/payload"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/samplecodec"
)

// BenchmarkCodec shows what it costs to encode and decode with a registry.
func BenchmarkCodec(b *testing.B) {
	type line struct {
		SKU   string
		Count int
		Wait  time.Duration
	}
	type order struct {
		ID, Customer string
		At           time.Time
		Timeout      time.Duration
		Lines        []line
		Tags         map[string]string
	}
	sent := order{"o", "c", time.Unix(1, 0), wait, []line{{"a", 1, wait}, {"b", 2, wait}, {"c", 3, wait}}, map[string]string{"k": "v"}}
	for name, client := range map[string]store.Codec{"default": {}, "registry": {Registry: samplecodec.Milliseconds()}} {
		codec := codecOf(client)
		encoded, format, err := payload.Encode(codec, sent)
		var stored bson.D // as the store returns it
		if err != nil || encoded.Unmarshal(&stored) != nil {
			b.Fatal(err)
		}
		for step, run := range map[string]func() error{
			"encode": func() error { _, _, err := payload.Encode(codec, sent); return err },
			"decode": func() error { _, err := payload.Decode[order](codec, stored, format); return err },
		} {
			b.Run(name+"/"+step, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					if err := run(); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

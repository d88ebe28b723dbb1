package payload_test

import (
	"log/slog"
	"math/big"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/payload"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/samplecodec"
)

// relay publishes with a registry that has no codec of richRegistry, and consumes with that one.
func relay[T any](t *testing.T, sent any) (T, error) {
	t.Helper()
	stored, format, err := payload.Encode(codecOf(store.Codec{Registry: samplecodec.BigInts()}), sent)
	if err != nil {
		t.Fatal(err)
	}
	return payload.Decode[T](codecOf(store.Codec{Registry: richRegistry()}), stored, format)
}

func refused[T any](t *testing.T, sent any, want string) {
	t.Helper()
	if got, err := relay[T](t, sent); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%+v arrives as %+v, %v; want an error with %q", sent, got, err, want)
	}
}

func TestACodecMayNotChangeWhatWasWrittenWithoutOne(t *testing.T) {
	type (
		Step struct {
			Wait *time.Duration `bson:"a.b"`
		}
		job struct {
			Step  `bson:",inline"`
			Steps map[int][]Step
			Share percent
		}
	)
	refused[time.Duration](t, wait, "data was written without a codec, and this client's codec for time.Duration")
	refused[job](t, job{Step: Step{new(wait)}}, "data.a%2Eb was")
	refused[job](t, &job{Steps: map[int][]Step{7: {{}, {new(wait)}}}}, "data.steps.7.1.a%2Eb was")
	refused[job](t, bson.M{"share": percent(700)}, "payload_test.percent")
	refused[map[string]time.Duration](t, bson.D{{Key: "wait", Value: wait}}, "data.wait was")
}

func TestACodecReadsWhatItLeavesAloneOrMayBeMeantForIt(t *testing.T) {
	type (
		millis int64
		job    struct {
			Wait, Zero time.Duration
			Name       lower
		}
	)
	for _, meant := range []any{int64(5000), millis(5000)} {
		sent := bson.M{"wait": meant, "zero": time.Duration(0), "name": lower("ADA"), "ignored": wait}
		if got, err := relay[job](t, sent); got != (job{wait, 0, "ada"}) || err != nil {
			t.Errorf("%T: got %+v, %v", meant, got, err)
		}
	}
}

func TestACodecThatOnlyNormalizesReadsWhatWasWrittenWithoutIt(t *testing.T) {
	type (
		email   string
		alias   string
		contact struct {
			To email
			Cc *alias
		}
	)
	registry := samplecodec.Convert(bson.NewRegistry(),
		func(e email) string { return strings.ToLower(string(e)) }, func(s string) email { return email(strings.ToLower(s)) })
	samplecodec.Convert(registry,
		func(a *alias) string { return string(*a) }, func(s string) *alias { return new(alias(strings.TrimSpace(s))) })
	stored, format, _ := payload.Encode(codecOf(store.Codec{Registry: samplecodec.BigInts()}), contact{"Ada@Shop", new(alias(" bob "))})
	got, err := payload.Decode[contact](codecOf(store.Codec{Registry: registry}), stored, format)
	if err != nil || got.To != "ada@shop" || *got.Cc != "bob" {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestTheCheckOfDriftCoversEveryTypeOfKey(t *testing.T) {
	refused[map[uint64]time.Duration](t, map[uint64]time.Duration{1: wait}, "data.1 was")
	refused[map[time.Month]time.Duration](t, map[time.Month]time.Duration{time.May: wait}, "data.5 was")
	refused[map[slog.Level]time.Duration](t, map[slog.Level]time.Duration{slog.LevelWarn: wait}, "data.WARN was")
	refused[map[netip.Addr]time.Duration](t, map[netip.Addr]any{netip.IPv6Loopback(): wait}, "data.::1 was")
}

func TestThePathsOfRelease9163689bShowWhatHadNoCodec(t *testing.T) {
	consumer := codecOf(store.Codec{Registry: samplecodec.Milliseconds()})
	for path, fits := range map[string]bool{
		"data.waits.*": true, "write-only:data.waits.*": true, "data.waits": true, "*": true, "data.ref": false, "data.waits.1": false,
	} {
		format := payload.Format{Encoding: payload.Client, Registry: new(true), Codecs: []string{path}}
		got, err := payload.Decode[struct{ Waits []time.Duration }](consumer, bson.M{"waits": bson.A{int64(5000)}}, format)
		if fits && (err != nil || got.Waits[0] != wait) || !fits && (err == nil || !strings.Contains(err.Error(), "time.Duration")) {
			t.Errorf("%s: got %v, %v", path, got, err)
		}
	}
}

// The text needs the consumer's registry, although the publisher had none.
func TestACodecThatOneValueNeedsMayNotChangeAnother(t *testing.T) {
	type invoice struct {
		Amount *big.Int
		Wait   time.Duration
	}
	registry := samplecodec.Convert(samplecodec.BigInts(), time.Duration.Milliseconds, func(n int64) time.Duration { return time.Duration(n) * time.Millisecond })
	for sent, fits := range map[any]bool{wait: false, int64(5000): true} {
		stored, format, _ := payload.Encode(codecOf(store.Codec{Encoder: (*bson.Encoder).NilMapAsEmpty}), bson.M{"amount": "1999", "wait": sent})
		if got, err := payload.Decode[invoice](codecOf(store.Codec{Registry: registry}), stored, format); (err == nil) != fits || fits && got.Wait != wait {
			t.Errorf("%T: got %+v, %v", sent, got, err)
		}
	}
}

func TestTheListOfUncodedValuesIsBounded(t *testing.T) {
	data := bson.M{}
	for i := range 1000 {
		data[strconv.Itoa(i)] = wait
	}
	_, format, err := payload.Encode(codecOf(store.Codec{Registry: samplecodec.BigInts()}), data)
	if size := len(strings.Join(format.Uncoded, "")); size == 0 || size > 2<<10 || err != nil {
		t.Errorf("%d bytes, %v", size, err)
	}
}

func TestTheCheckOfDriftDoesNotVisitEachLine(t *testing.T) {
	type line struct {
		Wait time.Duration
		Tags []string
	}
	lines := slices.Repeat([]line{{wait, []string{"a"}}}, 500)
	codec := codecOf(store.Codec{Registry: samplecodec.BigInts()})
	stored, format, _ := payload.Encode(codec, lines)
	unlisted := format
	unlisted.Uncoded = nil
	decoding := func(f payload.Format) float64 {
		return testing.AllocsPerRun(1, func() { _, _ = payload.Decode[[]line](codec, stored, f) })
	}
	encoding := func(c payload.Codec) float64 {
		return testing.AllocsPerRun(1, func() { _, _, _ = payload.Encode(c, lines) })
	}
	if extra := decoding(format) - decoding(unlisted) + encoding(codec) - encoding(codecOf(store.Codec{})); extra > 250 {
		t.Errorf("%v more allocations for 500 lines", extra)
	}
	if !slices.Equal(format.Uncoded, []string{"time.Duration=data.*.wait"}) {
		t.Errorf("lists %q", format.Uncoded)
	}
}

package idempotency

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/internal/protocol/framed"
)

func TestFramingPreventsKeyCollision(t *testing.T) {
	one, other := []string{"t1", "POST /a", "dmin/refundsvk"}, []string{"t1", "POST /admin/refunds", "vk"}
	if ComputeKey(one...) != ComputeKey(other...) {
		t.Error("the unframed keys differ: the vectors are wrong")
	}
	if framed.Digest(domainRequest, one...) == framed.Digest(domainRequest, other...) {
		t.Error("the framed digests are equal")
	}
}

// Different releases must compute the same keys.
func TestRequestDigestIsStable(t *testing.T) {
	const want = "req:a81b347dac3890c834845760da407244c52401680ab8b3e4a18acd1e780e81f6"
	if got := RequestDigest([]byte("t1"), []byte("POST /admin"), nil); got != want {
		t.Errorf("got %s", got)
	}
}

func TestDistinctTuplesHaveDistinctPreimages(t *testing.T) {
	parts := rapid.SliceOfN(rapid.SliceOfN(rapid.ByteRange('a', 'b'), 0, 3), 0, 4)
	equal := func(a, b [][]byte) bool {
		if len(a) != len(b) {
			return false
		}
		for i := range a {
			if !bytes.Equal(a[i], b[i]) {
				return false
			}
		}
		return true
	}
	rapid.Check(t, func(t *rapid.T) {
		a, b := parts.Draw(t, "a"), parts.Draw(t, "b")
		if same := bytes.Equal(framed.Append(nil, domainRequest, a...), framed.Append(nil, domainRequest, b...)); same != equal(a, b) {
			t.Fatalf("%q and %q: same pre-image %v", a, b, same)
		}
	})
}

func TestComputeKeyHashesConcatenation(t *testing.T) {
	sum := sha256.Sum256([]byte("abc"))
	for _, parts := range [][]string{{"abc"}, {"a", "bc"}, {"", "ab", "c"}} {
		if got := ComputeKey(parts...); got != hex.EncodeToString(sum[:]) {
			t.Errorf("%q became %s", parts, got)
		}
	}
}

func TestParseKeyAcceptsVisibleOrQuotedASCII(t *testing.T) {
	longest := strings.Repeat("k", 255)
	for text, want := range map[string]string{
		"a": "a", "8e03978e-40d5-43e8-bc93-6894a57f9324": "8e03978e-40d5-43e8-bc93-6894a57f9324", longest: longest,
		`"a"`: "a", `"` + longest + `"`: longest, `"a\"b\\c"`: `a"b\c`, "~!": "~!", `a"b`: `a"b`,
		"": "", `""`: "", "a b": "", "a\tb": "", "é": "", longest + "k": "",
		`"a`: "", `"`: "", `"a"b`: "", `"a\n"`: "", `"a\`: "", "\x7f": "", `"a b"`: "a b",
	} {
		got, err := ParseKey(text)
		if got != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestFingerprintsDifferOnlyWithinAlgorithm(t *testing.T) {
	for _, c := range []struct {
		a, b    claims.Fingerprint
		differs bool
	}{
		{"c1:a", "c1:a", false}, {"c1:a", "c1:b", true}, {"c1:a", "c2:b", false}, {"", "c1:a", false}, {"c1:a", "", false},
		{"a", "b", true}, {"a", "a", false}, {"a", "c1:b", false}, {"request:a", "request:b", true},
	} {
		if got := c.a.Differs(c.b); got != c.differs {
			t.Errorf("%q and %q: %v", c.a, c.b, got)
		}
	}
}

func TestActorIsFirstContextKeySet(t *testing.T) {
	ctx := t.Context()
	if _, err := ActorFrom(ctx); err != ErrActorRequired {
		t.Errorf("nobody: %v", err)
	}
	if actor, err := ActorFrom(context.WithValue(ctx, UserID, &struct{ ID string }{"u1"})); err != ErrActorRequired {
		t.Errorf("the address of a user is another one for each request: %q, %v", actor, err)
	}
	for _, user := range []any{17, ""} {
		shared := context.WithValue(context.WithValue(ctx, MembershipID, "gold"), UserID, user)
		if actor, err := ActorFrom(shared); err != ErrActorRequired {
			t.Errorf("user %#v is taken for %q, as others with the same membership are: %v", user, actor, err)
		}
	}
	for i := len(actorKeys) - 1; i >= 0; i-- {
		ctx = context.WithValue(ctx, actorKeys[i], fmt.Sprint(actorKeys[i]))
		if actor, err := ActorFrom(ctx); err != nil || actor != fmt.Sprint(actorKeys[i]) {
			t.Errorf("got %q, %v; want %s", actor, err, actorKeys[i])
		}
	}
	if _, err := TenantFrom(ctx); err != ErrTenantRequired {
		t.Errorf("no tenant: %v", err)
	}
	if tenant, err := TenantFrom(context.WithValue(ctx, TenantID, "t1")); err != nil || tenant != "t1" {
		t.Errorf("got %q, %v", tenant, err)
	}
	if _, err := TenantFrom(context.WithValue(ctx, TenantID, "")); err != ErrTenantRequired {
		t.Errorf("an empty tenant: %v", err)
	}
}

func TestSweepJitterIsUniform(t *testing.T) {
	const samples, buckets = 10_000, 10
	config := SweeperConfig{}
	if err := config.applyDefaults(); err != nil {
		t.Fatal(err)
	}
	low, high := config.Interval*8/10, config.Interval*12/10
	var counts [buckets]int
	for seed := range samples {
		sum := sha256.Sum256([]byte{byte(seed), byte(seed >> 8)})
		token := claims.Token(sum[:16])
		interval := config.jitteredInterval(token)
		if interval < low || interval > high {
			t.Fatalf("seed %d: %v is not within %v and %v", seed, interval, low, high)
		}
		if again := config.jitteredInterval(token); again != interval {
			t.Fatalf("seed %d: %v, then %v", seed, interval, again)
		}
		counts[min(buckets-1, int((interval-low)*buckets/(high-low)))]++
	}
	for i, count := range counts {
		if count < samples/buckets*8/10 || count > samples/buckets*12/10 {
			t.Errorf("bucket %d of %d holds %d of %d", i, buckets, count, samples)
		}
	}
	config.IntervalJitterRatio = NoJitter
	if got := config.jitteredInterval(claims.Token{255}); got != config.Interval {
		t.Errorf("exact: %v", got)
	}
}

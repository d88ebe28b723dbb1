package outline

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

func TestWordsAreThoseOfTheRegularExpressions(t *testing.T) {
	value := regexp.MustCompile(observed.Timestamp.String() + `|[\pL\d]+(?:[-_][\pL\d]+)*`)
	syntax := regexp.MustCompile(`"[\pL_]+"\s*:|\b(true|false|null)\b`)
	parts := []string{
		`"`, `"`, `"name"`, ":", " ", "\n", "-", "_", ",", "a", "é", "٣", "17", "true", "null", "false", "\xff", "Z", ".5", "+01:00",
		"2026-01-02T03:04:05", "2026-01-02 03:04",
	}
	random := rand.New(rand.NewPCG(1, 1))
	for range 20_000 {
		text := ""
		for range random.IntN(10) {
			text += parts[random.IntN(len(parts))]
		}
		want := value.FindAllString(syntax.ReplaceAllString(text, " "), -1)
		if got := wordsOf(text); !slices.Equal(got, want) {
			t.Fatalf("%q: got %q, want %q", text, got, want)
		}
	}
}

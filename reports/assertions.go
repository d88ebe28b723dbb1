package reports

import (
	"encoding/json"
	"io"
)

// Assertion is a search result in the format of the Antithesis SDKs: an invariant that always
// holds, or a location that is reached at least once. Platforms that read the SDKs' output
// (sdk.jsonl, one JSON object per line) can show these searches too.
type Assertion struct {
	// Message names it, and is its ID.
	Message string
	// Reachable marks a reachability assertion rather than an invariant.
	Reachable bool
	// Hit reports that it was evaluated or reached; Holds is the result.
	Hit, Holds bool
	Details    map[string]any
}

// sdkAssertion is the JSON form used by package assert of antithesis-sdk-go. The keys are those of
// the SDKs since version 0.3.
type sdkAssertion struct {
	Hit         bool           `json:"hit"`
	MustHit     bool           `json:"must_hit"`
	AssertType  string         `json:"assert_type"`
	DisplayType string         `json:"display_type"`
	Message     string         `json:"message"`
	Condition   bool           `json:"condition"`
	ID          string         `json:"id"`
	Location    sdkLocation    `json:"location"`
	Details     map[string]any `json:"details"`
}

type sdkLocation struct {
	Class    string `json:"class"`
	Function string `json:"function"`
	File     string `json:"file"`
	Line     int    `json:"begin_line"`
	Column   int    `json:"begin_column"`
}

// WriteAssertions writes each assertion as the SDKs do: its declaration and, if it was hit, its
// result.
func WriteAssertions(out io.Writer, assertions []Assertion) error {
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false)
	for _, a := range assertions {
		line := sdkAssertion{
			MustHit: true, AssertType: "always", DisplayType: "Always", Message: a.Message, ID: a.Message,
			Location: sdkLocation{Class: "fencepost/properties", Function: "Check", File: "properties"},
		}
		if a.Reachable {
			line.AssertType, line.DisplayType, line.Location = "reachability", "Reachable", sdkLocation{
				Class: "fencepost/explore", Function: "Declared", File: "explore",
			}
		}
		if err := encoder.Encode(map[string]sdkAssertion{"antithesis_assert": line}); err != nil {
			return err
		}
		if !a.Hit {
			continue
		}
		line.Hit, line.Condition, line.Details = true, a.Holds, a.Details
		if err := encoder.Encode(map[string]sdkAssertion{"antithesis_assert": line}); err != nil {
			return err
		}
	}
	return nil
}

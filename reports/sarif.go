package reports

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"net/url"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
)

// The objects of SARIF 2.1.0 that code scanning reads.
type (
	sarifLog struct {
		Schema  string     `json:"$schema"`
		Version string     `json:"version"`
		Runs    []sarifRun `json:"runs"`
	}
	sarifRun struct {
		Tool        sarifTool         `json:"tool"`
		Invocations []sarifInvocation `json:"invocations"`
		Results     []sarifResult     `json:"results"`
	}
	sarifInvocation struct {
		Successful bool `json:"executionSuccessful"`
	}
	sarifTool struct {
		Driver sarifDriver `json:"driver"`
	}
	sarifDriver struct {
		Name           string      `json:"name"`
		InformationURI string      `json:"informationUri"`
		Rules          []sarifRule `json:"rules"`
	}
	sarifRule struct {
		ID        string        `json:"id"`
		Name      string        `json:"name"`
		Short     sarifMessage  `json:"shortDescription"`
		Full      *sarifMessage `json:"fullDescription,omitempty"`
		Reference string        `json:"helpUri"`
	}
	sarifResult struct {
		RuleID       string            `json:"ruleId"`
		RuleIndex    int               `json:"ruleIndex"`
		Level        string            `json:"level"`
		Message      sarifMessage      `json:"message"`
		Locations    []sarifLocation   `json:"locations"`
		Stacks       []sarifStack      `json:"stacks,omitempty"`
		Flows        []sarifFlow       `json:"codeFlows,omitempty"`
		Fingerprints map[string]string `json:"partialFingerprints"`
		Properties   sarifProperties   `json:"properties,omitzero"`
	}
	sarifProperties struct {
		Invariant string   `json:"invariant,omitempty"`
		Cause     string   `json:"cause,omitempty"`
		Seed      *uint64  `json:"seed,omitempty"`
		Plan      []string `json:"plan,omitempty"`
	}
	sarifMessage struct {
		Text string `json:"text"`
	}
	sarifLocation struct {
		Physical sarifPhysical `json:"physicalLocation"`
		Logical  []sarifName   `json:"logicalLocations,omitempty"`
		Message  *sarifMessage `json:"message,omitempty"`
	}
	sarifFlow struct {
		Threads []sarifThread `json:"threadFlows"`
	}
	sarifThread struct {
		Locations []sarifFrame `json:"locations"`
	}
	sarifName struct {
		Name string `json:"fullyQualifiedName"`
	}
	sarifPhysical struct {
		Artifact sarifArtifact `json:"artifactLocation"`
		Region   sarifRegion   `json:"region"`
	}
	sarifArtifact struct {
		URI  string `json:"uri"`
		Base string `json:"uriBaseId"`
	}
	sarifRegion struct {
		Line int `json:"startLine"`
	}
	sarifStack struct {
		Message sarifMessage `json:"message"`
		Frames  []sarifFrame `json:"frames"`
	}
	sarifFrame struct {
		Location sarifLocation `json:"location"`
	}
)

// messageOf doubles the braces of a text, which SARIF would take for placeholders.
func messageOf(text string) sarifMessage {
	return sarifMessage{strings.NewReplacer("{", "{{", "}", "}}").Replace(text)}
}

const (
	projectURL  = "https://github.com/fencepost-sim/fencepost"
	sarifSchema = "https://docs.oasis-open.org/sarif/sarif/v2.1.0/errata01/os/schemas/sarif-schema-2.1.0.json"
)

// writeSARIF writes SARIF 2.1.0, which code scanning shows beside the source.
func writeSARIF(out io.Writer, all report) error {
	results := all.Results
	run := sarifRun{
		Tool:        sarifTool{sarifDriver{Name: "Fencepost", InformationURI: projectURL, Rules: []sarifRule{}}},
		Invocations: []sarifInvocation{{Successful: VerdictOf(results).Outcome != CouldNotRun}},
		Results:     []sarifResult{},
	}
	folders := foldersToRoot()
	for i := range results {
		if r := &results[i]; r.Inconclusive {
			check := &Check{Name: "conclusive", Statement: "The check has run to its end, and has a verdict."}
			v := &Violation{What: strings.TrimSpace(r.unfinished().text())}
			run.Results = append(run.Results, sarifResultOf(r, check, v, run.rule(check), folders))
		}
	}
	titles := map[int]string{} // by rank
	for _, cause := range causesOf(results) {
		titles[cause.Rank] = cause.Title
	}
	for i := range results {
		for _, check := range results[i].Checks {
			rule := run.rule(&check)
			for j := range check.Violations {
				v := &check.Violations[j]
				result := sarifResultOf(&results[i], &check, v, rule, folders)
				result.Properties = sarifProperties{Invariant: v.Invariant, Cause: titles[v.Cause], Seed: v.Seed, Plan: v.Plan}
				run.Results = append(run.Results, result)
			}
		}
	}
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	return encoder.Encode(sarifLog{sarifSchema, "2.1.0", []sarifRun{run}})
}

// rule returns the index of the check's rule, which it adds the first time.
func (run *sarifRun) rule(check *Check) int {
	rules := &run.Tool.Driver.Rules
	at := slices.IndexFunc(*rules, func(r sarifRule) bool { return r.ID == check.rule() && r.Name == check.Name })
	if at >= 0 {
		return at
	}
	rule := sarifRule{
		ID: check.rule(), Name: check.Name, Short: messageOf(check.Title()),
		Reference: projectURL + "/tree/main/properties",
	}
	if check.Statement != "" {
		rule.Full = new(messageOf(check.Statement))
	}
	*rules = append(*rules, rule)
	return len(*rules) - 1
}

// rule returns a stable rule ID for the check.
func (c *Check) rule() string {
	if c.ID != "" {
		return c.ID
	}
	return c.Name
}

func sarifResultOf(r *Result, check *Check, v *Violation, rule int, folders searchPath) sarifResult {
	text := check.Title() + ": " + v.sentence()
	if v.Fix != "" {
		text += "\nFix: " + v.Fix
	}
	if v.Reproduce != "" {
		text += "\nReproduce: " + v.Reproduce
	}
	lines := v.Lines
	if len(lines) == 0 { // GitHub requires a location
		lines = []explore.Line{folders.originOf(r)}
	}
	// The fingerprint omits the step, so the same failure matches across runs.
	place := cmp.Or(v.Finding, lines[0].File+"\x00"+lines[0].Function)
	sum := sha256.Sum256([]byte(r.Kind + "\x00" + r.Name + "\x00" + check.Title() + "\x00" + place))
	result := sarifResult{
		RuleID: check.rule(), RuleIndex: rule, Level: "error", Message: messageOf(text),
		Locations:    []sarifLocation{sarifLocationOf(*cmp.Or(v.location(folders), new(folders.locationOf(lines[0]))))},
		Fingerprints: map[string]string{"fencepost/v1": hex.EncodeToString(sum[:16])},
	}
	if v.location(folders) == nil {
		// GitHub reads only this key. It would hash the line, which all such alerts share.
		result.Fingerprints["primaryLocationLineHash"] = hex.EncodeToString(sum[:8]) + ":1"
	}
	if v.IsMinor {
		result.Level = "warning"
	}
	if len(lines) > 1 {
		stack := sarifStack{Message: sarifMessage{"The caller."}}
		for _, line := range lines {
			stack.Frames = append(stack.Frames, sarifFrame{sarifLocationOf(folders.locationOf(line))})
		}
		result.Stacks = []sarifStack{stack}
	}
	if len(v.Path) > 0 {
		var thread sarifThread
		for _, turn := range v.Path {
			location := sarifLocationOf(folders.locationOf(turn.Line))
			location.Message = new(messageOf(turn.What))
			thread.Locations = append(thread.Locations, sarifFrame{location})
		}
		result.Flows = []sarifFlow{{[]sarifThread{thread}}}
	}
	if thread := sarifWindow(v.Window); len(thread.Locations) > 0 {
		result.Flows = append(result.Flows, sarifFlow{[]sarifThread{thread}})
	}
	return result
}

func sarifWindow(calls []WindowCall) (thread sarifThread) {
	for _, call := range calls {
		if call.Location.Line > 0 && !call.Location.External {
			location := sarifLocationOf(call.Location)
			location.Message = new(messageOf(call.Call + ": " + call.Fate))
			thread.Locations = append(thread.Locations, sarifFrame{location})
		}
	}
	return thread
}

func sarifLocationOf(line Location) sarifLocation {
	uri := url.URL{Path: line.File}
	location := sarifLocation{Physical: sarifPhysical{sarifArtifact{uri.String(), "%SRCROOT%"}, sarifRegion{line.Line}}}
	if line.Function != "" {
		location.Logical = []sarifName{{line.Function}}
	}
	return location
}

package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"unicode"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/opsformat"
)

// output prints a value as JSON, or as text with aligned columns.
func output[T any](a *app, value T, text func(io.Writer, T)) error {
	if a.json {
		var encoded strings.Builder
		encoder := json.NewEncoder(&encoded)
		encoder.SetIndent("", "  ")
		encoder.SetEscapeHTML(false)
		if err := encoder.Encode(value); err != nil {
			return err
		}
		// The encoder escapes only C0 controls. Go's escapes for the others are valid JSON, except
		// for DEL.
		safe := printableLines(strings.ReplaceAll(encoded.String(), "\x7f", `\u007f`))
		_, err := io.WriteString(a.out, safe)
		return err
	}
	buffered := bufio.NewWriter(a.out) // keeps the first error
	table := tabwriter.NewWriter(buffered, 0, 0, 2, ' ', 0)
	text(table, value)
	return cmp.Or(table.Flush(), buffered.Flush())
}

func row(w io.Writer, cells ...string) {
	for i, cell := range cells {
		cells[i] = printable(cell)
	}
	fmt.Fprintln(w, strings.Join(cells, "\t"))
}

// printable escapes control characters, so that stored text cannot drive the terminal.
func printable(text string) string {
	var safe strings.Builder
	for _, r := range text {
		if unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) {
			safe.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		} else {
			safe.WriteRune(r)
		}
	}
	return safe.String()
}

func printableLines(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = printable(line)
	}
	return strings.Join(lines, "\n")
}

func printStatus(w io.Writer, topics []operate.TopicStatus) {
	row(w, "GROUP", "TOPIC", "UNDISCOVERED", "QUEUED", "RUNNING", "ABANDONED", "RETRYING", "FAILED",
		"SKIPPED", "OLDEST")
	var notes []string
	for _, t := range topics {
		cells := []string{cmp.Or(t.Group, "-"), t.Topic}
		for _, n := range []int{t.Undiscovered, t.Queued, t.Running, t.Abandoned, t.Retrying, t.Failed, t.Skipped} {
			cells = append(cells, opsformat.Count(n))
		}
		row(w, append(cells, opsformat.Age(t.OldestAge))...)
		notes = append(notes, notesOf(t)...)
	}
	for i, note := range notes {
		if i == 0 {
			row(w)
		}
		row(w, note)
	}
}

// notesOf returns what the counts of a topic do not say.
func notesOf(t operate.TopicStatus) (notes []string) {
	name := opsformat.TopicName(t.Scope)
	if t.Paused {
		note := name + " is paused"
		if n := len(t.Actions); n > 0 {
			note += " " + describeAction(t.Actions[n-1])
		}
		notes = append(notes, note)
	}
	for _, warning := range t.Warnings {
		notes = append(notes, "Warning: "+name+" "+warning)
	}
	if holdup, _ := opsformat.Holdup(t); holdup != "" {
		quotesError := t.Cause == operate.Failing || t.Cause == operate.HeldHead
		if t.HeadError != nil && !quotesError {
			holdup += ": " + strconv.Quote(opsformat.Shorten(200, t.HeadError.Message))
		}
		notes = append(notes, name+" "+holdup)
	} else if t.Retrying > 0 {
		notes = append(notes, name+" "+opsformat.Retrying(t.Retrying))
	}
	if len(t.HeldKeys) > 0 {
		var keys []string
		for _, key := range t.HeldKeys {
			keys = append(keys, opsformat.QuoteKey(key))
		}
		notes = append(notes, name+" "+opsformat.HeldKeys(t)+": "+strings.Join(keys, " "))
	} else if t.ByKey {
		notes = append(notes, name+" is ordered by key")
	}
	return notes
}

func describeAction(a operate.Action) string {
	return fmt.Sprintf("by %s at %s: %s", a.By, opsformat.Time(a.At), a.Reason)
}

func printPage(w io.Writer, page operate.Page) {
	hasKeys := slices.ContainsFunc(page.Deliveries, func(d operate.Delivery) bool { return d.OrderingKey != "" })
	const keyColumn = 3
	line := func(cells ...string) {
		if !hasKeys {
			cells = slices.Delete(cells, keyColumn, keyColumn+1)
		}
		row(w, cells...)
	}
	if len(page.Deliveries) == 0 {
		row(w, "No deliveries match.")
	} else {
		line("EVENT", "GROUP", "TOPIC", "KEY", "STATE", "ATTEMPT", "ENDED OR DUE", "LAST ERROR")
	}
	for _, d := range page.Deliveries {
		failure := cmp.Or(d.Error, &operate.Failure{Message: "-"})
		line(d.EventID, d.Group, d.Topic, cmp.Or(d.OrderingKey, "-"), string(d.State), strconv.Itoa(d.Attempt),
			opsformat.Time(cmp.Or(d.EndedAt, d.DueAt)), opsformat.Shorten(60, failure.Message))
	}
	if page.Next != "" {
		fmt.Fprintln(w, "\nFor the next page, add --after", page.Next)
	}
}

// delivery is what show prints: a delivery, and why its topic stands still.
type delivery struct {
	operate.Detail
	Cause operate.Cause `json:"cause,omitempty"`
	Stuck string        `json:"stuck,omitempty"`
}

func printDetail(w io.Writer, d delivery) {
	row(w, "Event", d.EventID)
	row(w, "Group", d.Group)
	row(w, "Topic", d.Topic)
	if d.OrderingKey != "" || d.ByKey {
		row(w, "Key", cmp.Or(d.OrderingKey, opsformat.NoKey))
	}
	row(w, "State", string(d.State))
	row(w, "Published", opsformat.Time(d.PublishedAt))
	if d.Paused {
		row(w, "Note", "the topic is paused")
	}
	if d.Stuck != "" && d.Cause != operate.HeldKey {
		row(w, "Note", "the topic "+d.Stuck)
	}
	if d.ByKey && d.State == operate.Failed {
		row(w, "Note", opsformat.HoldsKey)
	}
	if d.ReplacedBy != "" {
		row(w, "Note", "this group was replaced by "+d.ReplacedBy+", which takes over its unfinished events")
	}
	if d.Error != nil && !slices.ContainsFunc(d.Attempts, func(a operate.Attempt) bool { return a.Error != nil }) {
		row(w, "Last error", d.Error.Code+": "+d.Error.Message) // as in a replaced group
	}
	if d.Head == d.EventID {
		row(w, "Note", "head of an ordered topic: later events wait for it")
	} else if d.Head != "" {
		row(w, "Waits for", d.Head)
	}
	for _, a := range d.Attempts {
		if note := opsformat.SkipRequest(a); note != "" {
			row(w, "Note", note)
		}
	}
	for _, action := range d.Actions {
		row(w, "Action", action.Kind+" "+describeAction(action))
	}
	row(w)
	row(w, "ATTEMPT", "STATE", "DUE", "ENDED", "WORKER", "ERROR")
	for _, a := range d.Attempts {
		failure := "-"
		if a.Error != nil {
			failure = a.Error.Code + ": " + a.Error.Message
		} else if a.Snoozes > 0 {
			failure = "snoozes: " + strconv.Itoa(a.Snoozes)
		}
		row(w, strconv.Itoa(a.Number), string(a.State), opsformat.Time(a.DueAt), opsformat.Time(a.EndedAt),
			cmp.Or(a.Worker, "-"), failure)
	}
	if d.Error != nil {
		printBlock(w, "Stack", strings.ReplaceAll(d.Error.Stack, "\t", "    "))
	}
	if d.Event == nil {
		printBlock(w, "Payload", "The event has expired.")
		return
	}
	printBlock(w, "Headers", opsformat.JSON(d.Event.Headers))
	printBlock(w, "Payload", opsformat.JSON(d.Event.Data))
}

// undelivered is what show prints of an event without a delivery.
type undelivered struct {
	EventID string         `json:"eventId"`
	Event   *operate.Event `json:"event"`
}

func printUndelivered(w io.Writer, u undelivered) {
	row(w, "Event", u.EventID)
	row(w, "Topic", u.Event.Topic)
	if u.Event.OrderingKey != "" {
		row(w, "Key", u.Event.OrderingKey)
	}
	row(w, "Published", opsformat.Time(u.Event.PublishedAt))
	row(w, "Note", opsformat.NoDelivery)
	printBlock(w, "Headers", opsformat.JSON(u.Event.Headers))
	printBlock(w, "Payload", opsformat.JSON(u.Event.Data))
}

func printBlock(w io.Writer, title, text string) {
	if text != "" {
		fmt.Fprintf(w, "\n%s:\n%s\n", title, printableLines(text))
	}
}

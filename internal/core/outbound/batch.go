package outbound

// Batches of SQS and SNS, whose messages have their effects and their keys one by one.

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// formEntry matches a field of a batch in a form, with its entry's number and its own name.
var formEntry = regexp.MustCompile(`^(?:SendMessageBatchRequestEntry|PublishBatchRequestEntries\.member)\.(\d+)\.(.+)`)

// Parts returns a call for each message of a batch, and otherwise the call itself. The caller sets
// their keys.
func (c *Call) Parts() (parts []*Call) {
	for _, entry := range c.entries() {
		delete(entry, "Id") // it only tells the entries of one batch apart
		for _, name := range []string{"QueueUrl", "TopicArn"} {
			if queue := c.fields[name]; queue != "" {
				entry[name] = queue
			}
		}
		part := &Call{Record: state.New(state.Call, c.Record.Source), header: c.header, fields: entry}
		part.Record.Set(state.KeyField, c.Record.Get(state.KeyField))
		for _, name := range slices.Sorted(maps.Keys(entry)) {
			part.Record.Set(name, entry[name])
		}
		parts = append(parts, part)
	}
	if len(parts) == 0 {
		return []*Call{c}
	}
	return parts
}

// entries returns the fields of each message.
func (c *Call) entries() (all []map[string]string) {
	var batch struct{ Entries []json.RawMessage }
	if c.fields["QueueUrl"] != "" && c.fields["Entries.MessageBody"] != "" && json.Unmarshal([]byte(c.body), &batch) == nil {
		for _, raw := range batch.Entries {
			entry := &Call{fields: map[string]string{}}
			entry.addJSON("", raw)
			all = append(all, entry.fields)
		}
	}
	byNumber := map[string]map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(c.fields)) {
		match := formEntry.FindStringSubmatch(name)
		if match == nil {
			continue
		}
		if byNumber[match[1]] == nil {
			byNumber[match[1]] = map[string]string{}
			all = append(all, byNumber[match[1]])
		}
		byNumber[match[1]][match[2]] = c.fields[name]
	}
	return all
}

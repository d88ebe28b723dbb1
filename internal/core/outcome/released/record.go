package released

import (
	"bytes"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// record has each value as a literal: a quoted string, a number, true or false. A null is absent.
type record struct {
	Kind   state.Kind
	Source string
	Fields map[string]string
}

func flattened(records []state.Record) (all []record) {
	for _, r := range records {
		if r.Extra {
			continue
		}
		flat := record{r.Kind, r.Source, map[string]string{}}
		for _, value := range r.Values {
			if r.Kind == state.Answer {
				flat.Fields[answerField] = value.Text
			} else {
				flat.set(state.General(value.Name), value.Text)
			}
		}
		all = append(all, flat)
	}
	return all
}

// set adds a text. If that is a JSON object or array, each of its values becomes a field, so that
// one timestamp inside it does not mask the rest. name may then be empty.
func (r record) set(name, text string) {
	trimmed := strings.TrimSpace(text)
	nested := strings.HasPrefix(trimmed, "{") || strings.HasPrefix(trimmed, "[")
	switch {
	case nested && json.Valid([]byte(trimmed)):
		r.setJSON(name, []byte(trimmed))
	case number.MatchString(text):
		r.add(name, text)
	default:
		r.add(name, strconv.Quote(text))
	}
}

var number = regexp.MustCompile(`^-?\d+(\.\d+)?$`)

// setJSON takes valid JSON.
func (r record) setJSON(name string, value json.RawMessage) {
	switch value[0] {
	case '{':
		var object map[string]json.RawMessage
		_ = json.Unmarshal(value, &object)
		for _, key := range slices.Sorted(maps.Keys(object)) {
			r.setJSON(join(name, key), object[key])
		}
	case '[':
		var array []json.RawMessage
		_ = json.Unmarshal(value, &array)
		for _, element := range array {
			r.setJSON(name, element)
		}
	case '"':
		var text string
		_ = json.Unmarshal(value, &text)
		r.set(name, text)
	case 'n':
	default:
		r.add(name, string(bytes.TrimSpace(value)))
	}
}

// join leaves out the wrappers of MongoDB's extended JSON, such as $date.
func join(name, key string) string {
	if strings.HasPrefix(key, "$") {
		return name
	}
	return strings.TrimPrefix(name+"."+state.General(key), ".")
}

// add numbers the further values of one name, as those of an array are.
func (r record) add(name, literal string) {
	if name == "" {
		name = "value"
	}
	if _, taken := r.Fields[name]; taken {
		name += "#" + strconv.Itoa(r.nextNumber(name))
	}
	r.Fields[name] = literal
}

func (r record) nextNumber(name string) int {
	return 2 + sort.Search(len(r.Fields), func(i int) bool {
		_, taken := r.Fields[name+"#"+strconv.Itoa(i+2)]
		return !taken
	})
}

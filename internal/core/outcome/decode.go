package outcome

// From the stored text of a record to its fields and lists.

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"io"
	"maps"
	"mime"
	"mime/multipart"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// thing is a record, or an item of a list in one. Both maps are keyed by the path from the record,
// such as "items.count". A null is absent.
type thing struct {
	fields map[string]string
	// lists have no order in the text, since programs often fill them from a map. arrays has the
	// paths of those that are stored in an order, which is compared apart.
	lists  map[string][]*thing
	arrays set
	// ttl is state.Record.TTL.
	ttl time.Duration
	// text is the same for equal things. Only those in canonical form have one.
	text string
}

func newThing() *thing { return &thing{fields: map[string]string{}} }

func (t *thing) addItem(path string) *thing {
	item := newThing()
	t.addToList(path, item)
	return item
}

// addToList makes the list even without any item, since an empty list is not null.
func (t *thing) addToList(path string, items ...*thing) {
	if t.lists == nil {
		t.lists = map[string][]*thing{}
	}
	t.lists[path] = append(t.lists[path], items...)
}

// set makes a further value of one name an item.
func (t *thing) set(path, text string) {
	if _, taken := t.fields[path]; taken {
		t = t.addItem(path)
	}
	t.fields[path] = text
}

// each visits the fields of a thing and of all its items.
func (t *thing) each(visit func(path, text string)) {
	for path, text := range t.fields {
		visit(path, text)
	}
	for _, items := range t.lists {
		for _, item := range items {
			item.each(visit)
		}
	}
}

// wholeValue is the path of a value that has no name.
const wholeValue = "value"

// column is a field of all records of a source.
type column struct{ source, path string }

func (c column) String() string { return strings.TrimSuffix(c.source+"."+c.path, ".") }

// decoder reads the records of one source.
type decoder struct {
	*layout
	source string
	// sawKey and sawBytes are set while the layout is learned.
	sawKey   func(parent column, key string)
	sawBytes func(column)
}

func (d decoder) record(r state.Record) *thing {
	t := newThing()
	t.ttl = r.TTL
	for _, value := range r.Values {
		into, path := t, ""
		if value.Name != "" {
			into, path = d.member(t, "", value.Name)
		}
		d.value(into, path, value)
	}
	return t
}

// member returns where the value of a key belongs. An object whose keys are IDs is a list.
func (d decoder) member(t *thing, parent, key string) (_ *thing, path string) {
	name := state.General(key)
	if d.sawKey != nil {
		d.sawKey(column{d.source, parent}, name)
	}
	name = d.keys[column{d.source, parent}].general(name)
	path = strings.TrimPrefix(parent+"."+name, ".")
	if !strings.Contains(name, "*") {
		return t, path
	}
	item := t.addItem(path)
	item.set(path+"."+state.KeyField, key)
	return item, path
}

func (d decoder) value(t *thing, path string, value state.Value) {
	text := fromHex(value.Text)
	if hasBackticks(value) {
		text = strings.ReplaceAll(text, "`", `"`)
	}
	trimmed := strings.TrimSpace(text)
	isNested := strings.HasPrefix(trimmed, "{") || strings.HasPrefix(trimmed, "[")
	if isNested && json.Valid([]byte(trimmed)) {
		d.json(t, path, json.RawMessage(trimmed))
		return
	}
	if path == "" {
		path = wholeValue
	}
	switch {
	case strings.HasPrefix(value.Type, "multipart/") && d.multipart(t, path, value):
	case !d.opaque[column{d.source, path}] && isText(text):
		t.set(path, withoutPorts(path, text))
	default:
		d.bytes(t, path, text)
	}
}

// hasBackticks holds for a definition whose quotes change if a migration rebuilds its table at each
// start, as GORM's does.
func hasBackticks(value state.Value) bool {
	return value.Type == state.SQL && strings.Contains(value.Text, "`")
}

// fromHex decodes the form in which a store lists bytes inside JSON: \x, and two digits for each.
func fromHex(text string) string {
	digits, isHex := strings.CutPrefix(text, `\x`)
	if !isHex {
		return text
	}
	raw, err := hex.DecodeString(digits)
	if err != nil {
		return text
	}
	return string(raw)
}

func isText(text string) bool {
	isControl := func(r rune) bool { return unicode.IsControl(r) && !strings.ContainsRune("\t\n\r\x1b", r) }
	return utf8.ValidString(text) && !strings.ContainsFunc(text, isControl)
}

// json takes a valid value.
func (d decoder) json(t *thing, path string, value json.RawMessage) {
	switch value[0] {
	case '{':
		var object map[string]json.RawMessage
		_ = json.Unmarshal(value, &object)
		for _, key := range slices.Sorted(maps.Keys(object)) {
			d.jsonMember(t, path, key, object[key])
		}
	case '[':
		var array []json.RawMessage
		_ = json.Unmarshal(value, &array)
		if path == "" {
			path = wholeValue
		}
		if t.arrays == nil {
			t.arrays = set{}
		}
		t.arrays[path] = true
		t.addToList(path)
		for _, element := range array {
			d.json(t.addItem(path), path, element)
		}
	case '"':
		var text string
		_ = json.Unmarshal(value, &text)
		d.value(t, path, state.Value{Text: text})
	case 'n':
	default:
		t.set(path, withoutPorts(path, strings.TrimSpace(string(value))))
	}
}

// jsonMember unwraps MongoDB's extended JSON, such as $date.
func (d decoder) jsonMember(t *thing, path, key string, value json.RawMessage) {
	switch {
	case key == "$binary":
		var binary struct{ Base64 string }
		_ = json.Unmarshal(value, &binary) // then it is empty
		raw, _ := base64.StdEncoding.DecodeString(binary.Base64)
		d.value(t, strings.TrimPrefix(path+".base64", "."), state.Value{Text: string(raw)})
	case strings.HasPrefix(key, "$") && path != "":
		d.json(t, path, value)
	case strings.HasPrefix(key, "$"):
		d.json(t, state.General(key), value)
	default:
		into, child := d.member(t, path, key)
		d.json(into, child, value)
	}
}

// multipart reports false for a body without any part. A damaged one counts as far as it goes.
func (d decoder) multipart(t *thing, path string, value state.Value) (decoded bool) {
	_, parameters, _ := mime.ParseMediaType(value.Type)
	parts := multipart.NewReader(strings.NewReader(value.Text), parameters["boundary"])
	for {
		part, err := parts.NextPart()
		if err != nil {
			return decoded
		}
		decoded = true
		name := part.FormName()
		if name == "" {
			name = "part"
		}
		into, child := d.member(t, path, name)
		if file := part.FileName(); file != "" {
			into.set(child+".filename", file)
		}
		content, _ := io.ReadAll(part)
		d.value(into, child, state.Value{Text: string(content), Type: part.Header.Get("Content-Type")})
	}
}

// bytes decodes protobuf. Random bytes sometimes look like that, so a column in which any value
// does not is never decoded.
func (d decoder) bytes(t *thing, path, raw string) {
	c := column{d.source, path}
	fields, isMessage := protobufFields(raw)
	if !isMessage && d.sawBytes != nil {
		d.sawBytes(c)
	}
	if !isMessage || d.opaque[c] {
		t.set(path, hex.EncodeToString([]byte(raw)))
		return
	}
	counts := map[string]int{}
	for _, field := range fields {
		counts[field.Name]++
	}
	for _, field := range fields {
		into, child := t, path+"."+field.Name
		if counts[field.Name] > 1 {
			into = t.addItem(child)
		}
		d.value(into, child, state.Value{Text: field.Text})
	}
}

// SameContent reports whether two records are equal once they are decoded, as two forms are that
// differ only in their boundary.
func SameContent(a, b state.Record) bool {
	var plain Form
	return plain.canonical(a, nil).text == plain.canonical(b, nil).text
}

// ContentDiff names the fields in which two decoded records differ, and shows their values without
// secrets.
func ContentDiff(a, b state.Record) (fields, diff []string) {
	var plain Form
	pair := [2]*thing{plain.canonical(a, nil).thing, plain.canonical(b, nil).thing}
	for _, c := range plain.changes(a.Source, pair, true) {
		fields = withOnce(fields, strings.TrimSuffix(c.path, anyItems))
		diff = append(diff, c.diff...)
	}
	return fields, diff
}

// FieldsOf returns the decoded values of a record by their paths, without its lists.
func FieldsOf(r state.Record) map[string]string {
	var plain Form
	return plain.decoder(r).record(r).fields
}

// Fields returns the values of a record in canonical form, by their paths. A list is one value.
func (f *Form) Fields(r state.Record) map[string]string {
	record := f.canonical(r, nil)
	if record == nil {
		return nil
	}
	for path, items := range record.lists {
		for _, item := range items {
			record.fields[path] += item.text
		}
	}
	return record.fields
}

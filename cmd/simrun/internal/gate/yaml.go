package gate

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// maxItems bounds lists, which aliases could otherwise multiply.
const maxItems = 1000

// value is a YAML node and its location. node is nil if the key is missing or empty.
type value struct {
	node  *yaml.Node
	name  string // like search[0].runs
	line  int
	given bool   // the key is there, even if it is empty
	err   *error // the first error in the file
}

func (v value) fail(format string, args ...any) {
	if *v.err == nil {
		*v.err = fmt.Errorf("line %d: %s: %s", v.line, cmp.Or(v.name, "the file"), fmt.Sprintf(format, args...))
	}
}

func (v value) child(node *yaml.Node, name string) value {
	child := value{node: cmp.Or(node.Alias, node), name: name, line: node.Line, err: v.err}
	if child.node.ShortTag() == "!!null" {
		child.node = nil
	}
	return child
}

var (
	// layout matches a line up to its value. Text from a web page can have no-break spaces there,
	// which YAML takes for letters.
	layout = regexp.MustCompile(`(?m)^[ \x{a0}]*(-[ \x{a0}]+)?([\w-]+:[ \x{a0}]+)?`)
	// asterisk matches a value that begins with one, which YAML takes for an alias.
	asterisk = regexp.MustCompile(`(?m)^[^#\n]*?(?:[:-] |[\[,]) *(\*[^\s,\]}]*)`)
)

// adviceFor names the likely cause of a syntax error.
func adviceFor(text string, err error) string {
	if strings.Contains(err.Error(), "unknown anchor") || strings.Contains(err.Error(), "alphabetic or numeric") {
		for _, match := range asterisk.FindAllStringSubmatch(text, -1) {
			if value := match[1]; value == "*" || !strings.Contains(text, "&"+value[1:]) {
				return fmt.Sprintf("a value that begins with * needs quotes, as in %q", value)
			}
		}
	}
	return "indent with spaces, and quote values that contain : or {"
}

// asAssignments replaces each mapping among the values by a value KEY=VALUE for each of its keys.
// A key with a list gets one for each item.
func asAssignments(values []value) (all []value) {
	for _, v := range values {
		if v.node.Kind != yaml.MappingNode {
			all = append(all, v)
			continue
		}
		for pair := range slices.Chunk(v.node.Content, 2) {
			assigned := v.child(pair[1], v.name+"."+pair[0].Value)
			items := assigned.items()
			if len(items) == 0 { // an empty list says that there is none
				items = []value{assigned}
			}
			for _, item := range items {
				item.node = &yaml.Node{Kind: yaml.ScalarNode, Value: pair[0].Value + "=" + item.text()}
				all = append(all, item)
			}
		}
	}
	return all
}

// parseYAML returns the one document of the text.
func parseYAML(text string) (root value, err error) {
	root.err = new(error)
	text = layout.ReplaceAllStringFunc(text, strings.NewReplacer("\u00a0", " ").Replace)
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var document yaml.Node
		if err := decoder.Decode(&document); err == io.EOF {
			return root, nil
		} else if err != nil {
			return root, fmt.Errorf("%w; %s", err, adviceFor(text, err))
		}
		switch next := root.child(document.Content[0], ""); {
		case root.node == nil:
			root = next
		case next.node != nil:
			return root, fmt.Errorf("line %d: a second YAML document; remove the --- line", document.Line)
		}
	}
}

// fields reads a mapping with these keys. All of them are in the result.
func (v value) fields(keys ...string) map[string]value {
	nodes, known := map[string]yaml.Node{}, strings.Join(keys, ", ")
	keyLines := map[string]int{}
	if v.node != nil && v.node.Kind == yaml.MappingNode {
		for pair := range slices.Chunk(v.node.Content, 2) {
			key := v.child(pair[0], strings.TrimPrefix(v.name+"."+pair[0].Value, "."))
			if first := keyLines[pair[0].Value]; first > 0 {
				key.fail("already given in line %d; merge the two", first)
			} else if !slices.Contains(keys, pair[0].Value) && pair[0].Value != "<<" {
				key.fail("unknown key; the keys are %s", known)
			}
			keyLines[pair[0].Value] = key.line
		}
	}
	if v.node != nil && *v.err == nil && v.node.Decode(&nodes) != nil { // resolves <<
		v.fail(`write "key: value" lines; the keys are %s`, known)
	}
	fields := map[string]value{}
	for _, key := range keys {
		node := nodes[key]
		node.Line = cmp.Or(node.Line, v.line)
		if node.Kind == 0 {
			node.Tag = "!!null"
		}
		field := v.child(&node, strings.TrimPrefix(v.name+"."+key, "."))
		field.given = node.Kind != 0
		fields[key] = field
		delete(nodes, key)
	}
	if len(nodes) > 0 {
		v.fail("unknown merged keys %q; the keys are %s", slices.Sorted(maps.Keys(nodes)), known)
	}
	return fields
}

// items reads a list. A single value is a list of one.
func (v value) items() (items []value) {
	switch {
	case v.node == nil || *v.err != nil:
		return nil
	case v.node.Kind != yaml.SequenceNode:
		return []value{v}
	case len(v.node.Content) > maxItems:
		v.fail("%d items; the limit is %d", len(v.node.Content), maxItems)
		return nil
	}
	for i, node := range v.node.Content {
		if item := v.child(node, fmt.Sprintf("%s[%d]", v.name, i)); item.node != nil {
			items = append(items, item)
		}
	}
	return items
}

// text reads a single value.
func (v value) text() string {
	switch items := v.items(); {
	case len(items) == 0:
		return ""
	case len(items) > 1 || items[0].node.Kind != yaml.ScalarNode:
		v.fail("write a single value, in quotes if it contains : or a comma")
		return ""
	default:
		return strings.TrimSpace(items[0].node.Value)
	}
}

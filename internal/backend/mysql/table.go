package mysql

// SHOW CREATE TABLE has one line for each column, index and constraint.

import (
	"regexp"
	"slices"
	"strings"
)

type column struct {
	name, dataType, definition         string
	isGenerated, isCounter, isNullable bool
}

// reference is a foreign key, or the use of a sequence.
type reference struct {
	table    string // in lower case
	cascades bool
}

// parts returns the lines within the parentheses, and what follows them.
func (o *object) parts() (lines []string, options string) {
	list, options, _ := strings.Cut(o.create, "\n)")
	for _, line := range strings.Split(list, "\n  ")[1:] {
		lines = append(lines, strings.TrimSuffix(line, ","))
	}
	return lines, strings.TrimSpace(options)
}

var plainName = regexp.MustCompile(`^\w+$`) // InnoDB encodes any other

func (o *object) parseTable() {
	lines, options := o.parts()
	o.isSequence = strings.Contains(options, " SEQUENCE=1")
	o.isInnoDB = strings.HasPrefix(options, "ENGINE=InnoDB")
	o.isPlain = o.isInnoDB && !strings.Contains(options, "PARTITION BY") &&
		!strings.Contains(o.create, "FULLTEXT KEY") && plainName.MatchString(o.database+o.name)
	for _, line := range lines {
		tokens := tokenize(line)
		index := func(word string) int { return slices.IndexFunc(tokens, func(t token) bool { return t.word == word }) }
		if at := max(index("references"), index("nextval")); at >= 0 {
			for wordAt(tokens, at) != "" || wordAt(tokens, at+1) == "." { // up to the last part of the name
				at++
			}
			o.references = append(o.references, reference{tokens[at].name, index("cascade") >= 0 || index("set") >= 0})
		}
		if !strings.HasPrefix(line, "`") {
			continue
		}
		c := column{name: firstName(line), dataType: tokens[1].word, definition: line[tokens[1].start:]}
		c.isGenerated = index("generated") >= 0
		c.isCounter = index("auto_increment") >= 0
		c.isNullable = !strings.Contains(c.definition, " NOT NULL")
		o.hasCounter = o.hasCounter || c.isCounter
		o.columns = append(o.columns, c)
	}
}

// firstName returns the first quoted name of a line, or "".
func firstName(line string) string {
	start := strings.IndexByte(line, '`')
	if start < 0 {
		return ""
	}
	return strings.ReplaceAll(line[start+1:start+quotedSize(line[start:])-1], "``", "`")
}

var tableCollation = regexp.MustCompile(`\n\).*? COLLATE=(\w+)`)

// createSQL omits the collations that columns inherit from their table. MySQL shows those, but
// would take them for explicit ones, and then show the columns with a CHARACTER SET.
func (o *object) createSQL() string {
	match := tableCollation.FindStringSubmatch(o.create)
	if match == nil {
		return o.create
	}
	create := o.create
	for _, c := range o.columns {
		dataType, rest, ok := strings.Cut(c.definition+" ", " COLLATE "+match[1]+" ")
		if ok && !strings.Contains(dataType, " CHARACTER SET ") {
			start := "\n  " + quote(c.name) + " "
			create = strings.Replace(create, start+c.definition, start+dataType+" "+rest, 1)
		}
	}
	return create
}

// selectSQL names the columns, since * omits the invisible ones.
func (o *object) selectSQL() string {
	var list []string
	for _, c := range o.columns {
		if c.dataType == "float" { // its own text has only six digits
			list = append(list, quote(c.name)+" + 0e0")
		} else {
			list = append(list, quote(c.name))
		}
	}
	return "select " + strings.Join(list, ", ") + " from " + o.sql()
}

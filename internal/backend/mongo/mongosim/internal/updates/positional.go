package updates

import (
	"strconv"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// The positional parts of update paths: $ is the element that the filter matched, $[] is every
// element, and $[name] every element that the array filter of that name matches. Source: manual,
// "Array Update Operators".

// arrayFilter is one of the command's arrayFilters.
type arrayFilter struct {
	name      string
	condition matcher.Node
	used      bool
}

func parseArrayFilters(filters []bson.D) ([]arrayFilter, error) {
	var out []arrayFilter
	for _, d := range filters {
		canonical, err := bsonval.NormalizeDocument(d)
		if err != nil {
			return nil, err
		}
		condition, err := matcher.Parse(canonical)
		if err != nil {
			return nil, err
		}
		name, err := filterName(canonical, "")
		if err != nil {
			return nil, err
		}
		if name == "" {
			return nil, mongoerr.New(mongoerr.FailedToParse,
				"Cannot use an expression without a top-level field name in arrayFilters")
		}
		for _, other := range out {
			if other.name == name {
				return nil, mongoerr.New(mongoerr.FailedToParse,
					"Found multiple array filters with the same top-level field name %s", name)
			}
		}
		out = append(out, arrayFilter{name: name, condition: condition})
	}
	return out, nil
}

// filterName returns the single top-level field that an array filter refers to.
func filterName(d bson.D, name string) (string, error) {
	for _, field := range d {
		found, _, _ := strings.Cut(field.Key, ".")
		if strings.HasPrefix(field.Key, "$") {
			branches, _ := field.Value.(bson.A)
			for _, branch := range branches {
				inner, _ := branch.(bson.D)
				var err error
				if name, err = filterName(inner, name); err != nil {
					return "", err
				}
			}
			continue
		}
		if c := found; c == "" || c[0] < 'a' || c[0] > 'z' || strings.ContainsFunc(c, notAlphanumeric) {
			return "", mongoerr.New(mongoerr.BadValue,
				"Error parsing array filter: The top-level field name must be an alphanumeric string "+
					"beginning with a lowercase letter, found '%s'", found)
		}
		if name != "" && name != found {
			return "", mongoerr.New(mongoerr.FailedToParse,
				"Error parsing array filter: Expected a single top-level field name, found '%s' and '%s'", name, found)
		}
		name = found
	}
	return name, nil
}

func notAlphanumeric(r rune) bool {
	return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9')
}

// positionalPart checks a component of an update path, and reports whether it is positional.
func (m *Modifiers) positionalPart(c *change, i int) (bool, error) {
	part := c.parts[i]
	switch {
	case part == "$":
		if i == 0 {
			return false, mongoerr.New(mongoerr.BadValue,
				"Cannot have positional (i.e. '$') element in the first position in path '%s'", c.path)
		}
		for _, other := range c.parts[i+1:] {
			if other == "$" {
				return false, mongoerr.New(mongoerr.BadValue,
					"Too many positional (i.e. '$') elements found in path '%s'", c.path)
			}
		}
		return true, nil
	case !strings.HasPrefix(part, "$[") || !strings.HasSuffix(part, "]"):
		return false, nil
	case i == 0:
		return false, mongoerr.New(mongoerr.BadValue,
			"Cannot have array filter identifier (i.e. '$[<id>]') element in the first position in path '%s'", c.path)
	}
	if name := part[2 : len(part)-1]; name != "" {
		filter := m.arrayFilter(name)
		if filter == nil {
			return false, mongoerr.New(mongoerr.BadValue, "No array filter found for identifier '%s' in path '%s'", name, c.path)
		}
		filter.used = true
	}
	return true, nil
}

func (m *Modifiers) arrayFilter(name string) *arrayFilter {
	for i := range m.filters {
		if m.filters[i].name == name {
			return &m.filters[i]
		}
	}
	return nil
}

func (m *Modifiers) checkFiltersUsed(update bson.D) error {
	for i := range m.filters {
		if !m.filters[i].used {
			return mongoerr.New(mongoerr.FailedToParse,
				"The array filter for identifier '%s' was not used in the update %s",
				m.filters[i].name, bsonval.Format(update))
		}
	}
	return nil
}

// resolve replaces $ with the index of the matched element.
func (m *Modifiers) resolve(c *change, q Selection, inserting bool) ([]string, error) {
	parts := c.parts
	for i, part := range c.parts {
		if part != "$" {
			continue
		}
		index, found := -1, false
		if !inserting {
			index, found = q.Filter.Locate(m.before, q.Env)
		}
		if !found {
			return nil, mongoerr.New(mongoerr.BadValue, "The positional operator did not find the match needed from the query.")
		}
		parts = append(append(append([]string{}, parts[:i]...), strconv.Itoa(index)), parts[i+1:]...)
	}
	return parts, nil
}

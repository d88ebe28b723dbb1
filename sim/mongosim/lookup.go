package mongosim

import (
	"cmp"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// The stages that bring documents of other collections together, or take documents apart. Sources:
// manual, "$lookup" and "$unwind".

// join is a compiled $lookup.
type join struct {
	from, local, foreign, as string
	let                      bson.D
	pipeline                 []bson.D
	equality                 bool
}

func parseLookup(_ string, value any) (step, error) {
	d, ok := value.(bson.D)
	if !ok {
		return nil, refuse(codeFailedToParse, "the $lookup specification must be an Object, found %s", typeName(value))
	}
	var j join
	for _, field := range d {
		var err error
		switch field.Key {
		case "from":
			j.from, err = lookupText(field)
		case "as":
			j.as, err = lookupText(field)
		case "localField":
			j.local, err = lookupText(field)
		case "foreignField":
			j.foreign, err = lookupText(field)
		case "let":
			if j.let, ok = field.Value.(bson.D); !ok {
				err = refuse(codeFailedToParse, "$lookup argument 'let: %s' must be an object", format(field.Value))
			}
		case "pipeline":
			j.pipeline, err = documentsOf(field.Value, "'pipeline' option must be specified as an array")
		default:
			err = refuse(codeFailedToParse, "unknown argument to $lookup: %s", field.Key)
		}
		if err != nil {
			return nil, err
		}
	}
	if err := refuseStages(j.pipeline, 51047, "%s is not allowed within a $lookup's sub-pipeline", "$out", "$merge", "$changeStream"); err != nil {
		return nil, err
	}
	j.equality = j.local != "" && j.foreign != ""
	switch {
	case j.as == "":
		return nil, refuse(codeFailedToParse, "must specify 'as' field for a $lookup")
	case j.from == "":
		return nil, unmodelled("$lookup without from")
	case checkFieldPath(j.as, splitPath(j.as)) != nil:
		return nil, checkFieldPath(j.as, splitPath(j.as))
	case (j.local == "") != (j.foreign == ""):
		return nil, refuse(codeFailedToParse, "$lookup requires both or neither of 'localField' and 'foreignField' to be specified")
	case !j.equality && j.pipeline == nil:
		return nil, refuse(codeFailedToParse, "$lookup requires either 'pipeline' or both 'localField' and 'foreignField' to be specified")
	}
	// What is wrong with the pipeline is wrong even without documents.
	if _, err := parseSteps(j.pipeline, false); err != nil {
		return nil, err
	}
	return j.run, nil
}

func lookupText(field bson.E) (string, error) {
	text, ok := field.Value.(string)
	if !ok {
		return "", refuse(codeFailedToParse, "$lookup argument '%s: %s' must be a string, is type %s", field.Key, format(field.Value), typeName(field.Value))
	}
	return text, nil
}

func (j *join) run(r *aggregation, in []bson.D) ([]bson.D, error) {
	out, room := make([]bson.D, len(in)), budget(maxStageSize)
	for i, d := range in {
		found, err := j.joined(r, d)
		if err != nil {
			return nil, err
		}
		additions := []addition{{}}[:0]
		if additions, err = parseAddition(additions, j.as, splitPath(j.as), bson.D{{Key: "$literal", Value: arrayOfDocuments(found)}}); err != nil {
			return nil, err
		}
		s := r.at.on(d)
		if out[i], err = addFields(d, additions, &s); err == nil {
			err = room.spend(out[i])
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// joined returns what belongs to one document.
func (j *join) joined(r *aggregation, d bson.D) ([]bson.D, error) {
	at := *r.at
	at.stack = nil
	if len(j.let) > 0 {
		s := r.at.on(d)
		s.at = &at
		bound, err := bind(j.let, &s, &at)
		if err != nil {
			return nil, err
		}
		at.variables = bound
	}
	pipeline := j.pipeline
	if j.equality {
		pipeline = append([]bson.D{{{Key: "$match", Value: bson.D{j.condition(d)}}}}, pipeline...)
	}
	from, view := r.server.underView(r.database, j.from)
	if from != j.from {
		pipeline = slices.Concat(view, pipeline)
	}
	request := Aggregation{Collection: from, Pipeline: pipeline}
	q, rest, err := r.server.leading(request, pipeline)
	if err != nil {
		return nil, err
	}
	q.at = &at
	steps, err := parseSteps(rest, false)
	if err != nil {
		return nil, err
	}
	var documents []bson.D
	if c := r.server.lookup(r.database, from); c != nil {
		found, err := c.find(q, nil)
		if err != nil {
			return nil, err
		}
		for _, r := range found {
			documents = append(documents, r.document)
		}
	}
	inner := &aggregation{server: r.server, database: r.database, at: &at}
	return inner.run(steps, documents)
}

// condition matches the foreign documents: any local value will do, and none counts as null.
func (j *join) condition(d bson.D) bson.E {
	var local bson.A
	visitPath(d, splitPath(j.local), func(v any) { local = append(local, v) })
	if len(local) == 0 {
		local = bson.A{nil}
	}
	if !slices.ContainsFunc(local, func(v any) bool { return classOf(v) == classRegex }) {
		return bson.E{Key: j.foreign, Value: bson.D{{Key: "$in", Value: local}}}
	}
	for i, v := range local { // $in would take it for a pattern
		local[i] = bson.D{{Key: j.foreign, Value: bson.D{{Key: "$eq", Value: v}}}}
	}
	return bson.E{Key: "$or", Value: local}
}

func parseUnwind(_ string, value any) (step, error) {
	var path, index string
	keepEmpty := false
	switch v := value.(type) {
	case string:
		path = v
	case bson.D:
		for _, field := range v {
			var ok bool
			switch field.Key {
			case "path":
				if path, ok = field.Value.(string); !ok {
					return nil, refuse(28808, "expected a string as the path for $unwind stage, got %s", typeName(field.Value))
				}
			case "preserveNullAndEmptyArrays":
				if keepEmpty, ok = field.Value.(bool); !ok {
					return nil, refuse(28809, "expected a boolean for the preserveNullAndEmptyArrays option to $unwind stage, got %s", typeName(field.Value))
				}
			case "includeArrayIndex":
				if index, ok = field.Value.(string); !ok || index == "" {
					return nil, refuse(28810, "expected a non-empty string for the includeArrayIndex option to $unwind stage, got %s", typeName(field.Value))
				}
			default:
				return nil, refuse(28811, "unrecognized option to $unwind stage: %s", field.Key)
			}
		}
	default:
		return nil, refuse(15981, "expected either a string or an object as specification for $unwind stage, got %s", typeName(value))
	}
	if path == "" {
		return nil, refuse(28812, "no path specified to $unwind stage")
	}
	if !strings.HasPrefix(path, "$") {
		return nil, refuse(28818, "path option to $unwind stage should be prefixed with a '$': %s", path)
	}
	if err := cmp.Or(checkPathLength(path), checkPathLength(index)); err != nil {
		return nil, err
	}
	u := unwinding{parts: splitPath(path[1:]), index: index, keepEmpty: keepEmpty}
	return u.run, nil
}

type unwinding struct {
	parts     []string
	index     string
	keepEmpty bool
}

func (u *unwinding) run(_ *aggregation, in []bson.D) ([]bson.D, error) {
	out, room := []bson.D{}, budget(maxStageSize)
	for _, d := range in {
		var v any = d
		for _, part := range u.parts {
			inner, _ := v.(bson.D)
			v = get(inner, part)
		}
		a, isArray := v.(bson.A)
		// Each result has its own names and values, but shares their content.
		if err := room.reserve(len(a) * (len(d) + 4*len(u.parts)) * 2 * elementCost); err != nil {
			return nil, err
		}
		switch {
		case isArray && len(a) > 0:
			for i, e := range a {
				out = append(out, u.with(replaceAt(d, u.parts, e), int64(i)))
			}
		case isArray && u.keepEmpty:
			out = append(out, u.with(replaceAt(d, u.parts, missing{}), nil))
		case isArray:
		case !absent(v) || u.keepEmpty:
			out = append(out, u.with(d, nil))
		}
	}
	return out, nil
}

func (u *unwinding) with(d bson.D, index any) bson.D {
	if u.index == "" {
		return d
	}
	return replaceAt(d, splitPath(u.index), index)
}

// replaceAt returns a copy of a document with another value at the path, or without it.
func replaceAt(d bson.D, parts []string, value any) bson.D {
	out := append(make(bson.D, 0, len(d)+1), d...)
	i := position(out, parts[0])
	if len(parts) > 1 {
		var inner bson.D
		if i >= 0 {
			inner, _ = out[i].Value.(bson.D)
		}
		value = replaceAt(inner, parts[1:], value)
	}
	switch {
	case isMissing(value) && i >= 0:
		return append(out[:i], out[i+1:]...)
	case isMissing(value):
		return out
	case i >= 0:
		out[i].Value = value
		return out
	}
	return append(out, bson.E{Key: parts[0], Value: value})
}

// Distinct returns the values of a field among the documents that match, each once, in order. An
// array stands for its elements. Source: manual, "distinct".
func (s *Server) Distinct(caller Caller, database, field string, request *Request) (values bson.A, err error) {
	request.Kind = store.Find
	err = s.within(caller, false, func() error {
		request.Collation = s.inherit(database, request.Collection, request.Collation)
		found, err := s.find(database, request)
		if err != nil {
			return err
		}
		rules, err := parseCollation(request.Collation)
		values = distinct(found.Documents, splitPath(field), rules)
		return err
	})
	return values, err
}

func distinct(documents []bson.D, path []string, rules *collation) bson.A {
	type value struct {
		key   string
		value any
	}
	found, seen := []value{}, map[string]bool{}
	add := func(v any) {
		folded := v
		if rules != nil {
			folded = rules.fold(v)
		}
		if key := keyOf(folded); !seen[key] {
			seen[key], found = true, append(found, value{key, v})
		}
	}
	for _, d := range documents {
		visitPath(d, path, add)
	}
	slices.SortFunc(found, func(x, y value) int { return strings.Compare(x.key, y.key) })
	values := make(bson.A, len(found))
	for i := range found {
		values[i] = found[i].value
	}
	return values
}

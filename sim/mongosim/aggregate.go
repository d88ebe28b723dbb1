package mongosim

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// Aggregation is an aggregate command. Source: manual, "Aggregation Pipeline".
type Aggregation struct {
	// empty for an aggregation on the database: its first stage brings the documents
	Collection string
	Pipeline   []bson.D
	Let        bson.D
	Hint       string
	HintKeys   bson.D
	Session    string // for $listLocalSessions
	Collation  bson.D

	point store.Point // under which the server keeps what it compiles
}

// step is a stage of an aggregation: it turns all documents into others.
type step func(r *aggregation, in []bson.D) ([]bson.D, error)

// aggregation is one that runs.
type aggregation struct {
	point    store.Point
	server   *Server
	database string
	session  string
	let      bson.D
	at       *moment
	own      moment // of a pipeline that does not run inside another
	// collection is what the command named.
	collection string
}

// Aggregate runs a pipeline and returns its documents. The stages $out and $merge write, and return
// none.
func (s *Server) Aggregate(caller Caller, database string, a Aggregation) (documents []bson.D, err error) {
	stages, err := normalizeStages(a.Pipeline)
	if err == nil && s.older {
		err = s.options.Version.knows(stages)
	}
	if err != nil {
		return nil, err
	}
	err = s.within(caller, Writes(stages), func() error {
		if err := checkDatabase(database); err != nil {
			return err
		}
		documents, err = s.aggregate(database, a, stages)
		return err
	})
	return documents, err
}

func normalizeStages(pipeline []bson.D) (stages []bson.D, err error) {
	stages = make([]bson.D, len(pipeline))
	for i, d := range pipeline {
		if stages[i], err = normalizeDocument(d); err != nil {
			return nil, err
		}
	}
	return stages, nil
}

// read runs a pipeline that does not write.
func (s *Server) read(database string, request *Request) ([]bson.D, error) {
	if Writes(request.Pipeline) {
		return nil, unmodelled("an aggregation of the engine that writes")
	}
	return s.answer(database, Aggregation{Collection: request.Collection, Pipeline: request.Pipeline, Hint: request.Hint, point: request.Point})
}

// Writes reports whether the last stage of a pipeline writes.
func Writes(pipeline []bson.D) bool {
	if len(pipeline) == 0 || len(pipeline[len(pipeline)-1]) == 0 {
		return false
	}
	name := pipeline[len(pipeline)-1][0].Key
	return name == "$out" || name == "$merge"
}

func (s *Server) aggregate(database string, a Aggregation, stages []bson.D) ([]bson.D, error) {
	named := a.Collection
	if under, view := s.underView(database, named); under != named {
		if len(a.Collation) > 0 {
			return nil, refuse(codeOptionNotSupportedOnView, "Cannot override a view's default collation of simple")
		}
		a.Collection, stages = under, slices.Concat(view, stages)
	}
	a.Collation = s.inherit(database, a.Collection, a.Collation)
	q, rest, err := s.leading(a, stages)
	if err != nil {
		return nil, err
	}
	r := &aggregation{server: s, database: database, session: a.Session, let: a.Let, collection: named, point: a.point}
	r.own = *q.at // $lookup runs queries of its own
	r.at = &r.own
	if r.at.collation != nil {
		if err := checkCollated(stages); err != nil {
			return nil, err
		}
	}
	steps, err := s.stepsOf(a, rest)
	if err != nil {
		return nil, err
	}
	documents := []bson.D{}
	if a.Collection != "" {
		if err := checkCollection(database, a.Collection); err != nil {
			return nil, err
		}
		if c := s.lookup(database, a.Collection); c != nil {
			found, err := c.find(q, nil)
			if err != nil {
				return nil, err
			}
			documents = make([]bson.D, len(found))
			for i, r := range found {
				documents[i] = r.document
			}
		}
	}
	return r.run(steps, documents)
}

func (r *aggregation) run(steps []step, documents []bson.D) (out []bson.D, err error) {
	if r.server.nesting > maxViews {
		return nil, refuse(232, "Maximum number of nested sub-pipelines exceeded. Limit is %d", maxViews)
	}
	r.server.nesting++
	defer func() { r.server.nesting-- }()
	for _, next := range steps {
		if documents, err = next(r, documents); err != nil {
			return nil, err
		}
	}
	return documents, nil
}

// leading makes a query of the stages with which a pipeline begins, as far as an index can help
// with them. It reads no more than a $limit that follows lets through. Source: manual, "Aggregation
// Pipeline Optimization".
func (s *Server) leading(a Aggregation, stages []bson.D) (*query, []bson.D, error) {
	request := &s.lead
	*request = Request{Command: store.Command{Point: a.point, Hint: a.Hint}, HintKeys: a.HintKeys, Let: a.Let, Collation: a.Collation}
	var filters bson.A
	for a.Collection != "" && len(stages) > 0 && len(stages[0]) == 1 && stages[0][0].Key == "$match" {
		filter, ok := stages[0][0].Value.(bson.D)
		if !ok {
			return nil, nil, refuse(15959, "the match filter must be an expression in an object")
		}
		if request.Filter == nil {
			request.Filter = filter
		} else {
			filters = append(filters, filter)
		}
		stages = stages[1:]
	}
	if len(filters) > 0 {
		request.Filter = bson.D{{Key: "$and", Value: append(filters, request.Filter)}}
	}
	if a.Collection != "" && len(stages) > 0 && len(stages[0]) == 1 && stages[0][0].Key == "$sort" {
		if sort, ok := stages[0][0].Value.(bson.D); ok && len(sort) > 0 && sort[0].Key != "$natural" {
			request.Sort, stages = sort, stages[1:]
		}
	}
	q, err := s.compile(request)
	if len(stages) > 0 && len(stages[0]) == 1 && stages[0][0].Key == "$limit" {
		n, _ := wholeNumber(stages[0][0].Value) // the stage itself says what is wrong with it
		q.limit = int(max(0, n))
	}
	return q, stages, err
}

// stepsOf compiles the rest of a pipeline, unless the last one of the same step was the same. The
// engine's own say what step they are of, and an idle engine repeats them.
func (s *Server) stepsOf(a Aggregation, rest []bson.D) (steps []step, err error) {
	if a.point == "" {
		return parseSteps(rest, a.Collection == "")
	}
	p := s.preparedFor(a.point)
	if p.steps == nil || !slices.EqualFunc(p.later, rest, identicalDocuments) {
		if steps, err = parseSteps(rest, a.Collection == ""); err != nil {
			return nil, err
		}
		p.later, p.steps = rest, steps
	}
	return p.steps, nil
}

const maxStages = 1000 // as on a server

// parseSteps compiles a pipeline. sourced: its first stage must bring the documents.
func parseSteps(stages []bson.D, sourced bool) ([]step, error) {
	if len(stages) > maxStages {
		return nil, refuse(7749501, "Pipeline length must be no longer than %d stages", maxStages)
	}
	steps := make([]step, len(stages))
	for i, d := range stages {
		if len(d) != 1 {
			return nil, refuse(40323, "A pipeline stage specification object must contain exactly one field.")
		}
		name := d[0].Key
		source := slices.Contains(sources, name)
		switch {
		case source && i > 0:
			return nil, refuse(40602, "%s is only valid as the first stage in a pipeline.", name)
		case sourced && !source && i == 0:
			return nil, refuse(codeInvalidNamespace, "{aggregate: 1} is not valid for '%s'; a collection is required.", name)
		case (name == "$out" || name == "$merge") && i < len(stages)-1:
			return nil, refuse(40601, "%s can only be the final stage in the pipeline", name)
		}
		var err error
		if steps[i], err = parseStep(name, d[0].Value); err != nil {
			return nil, err
		}
		// A server computes nothing for documents beyond the limit, so they cause no errors.
		for j := i; name == "$limit" && j > 0 && slices.Contains(documentStages, stages[j-1][0].Key); j-- {
			steps[j-1], steps[j] = steps[j], steps[j-1]
		}
	}
	if sourced && len(stages) == 0 {
		return nil, refuse(codeInvalidNamespace, "{aggregate: 1} is not valid for an empty pipeline.")
	}
	return steps, nil
}

// sources are the stages that bring documents of their own.
var sources = []string{"$documents", "$currentOp", "$listLocalSessions", "$changeStream", "$indexStats", "$collStats"}

var stepTable map[string]func(name string, value any) (step, error)

func init() { // the table refers to functions that refer to it
	stepTable = map[string]func(string, any) (step, error){
		"$match": parseMatch, "$sort": parseSortStep, "$limit": parseLimit, "$skip": parseSkip,
		"$count": parseCount, "$group": parseGroup, "$sortByCount": parseSortByCount, "$unwind": parseUnwind,
		"$lookup": parseLookup, "$unionWith": parseUnion, "$facet": parseFacet, "$out": parseOut, "$merge": parseMerge,
		"$documents": parseDocuments, "$currentOp": parseNothing, "$listLocalSessions": parseSessions,
		"$sample": parseSample, "$bucket": parseBucket, "$collStats": parseCollStats,
	}
}

func parseStep(name string, value any) (step, error) {
	if parse, known := stepTable[name]; known {
		return parse(name, value)
	}
	if slices.Contains(documentStages, name) {
		run, err := parseStage(name, value)
		return each(run), err
	}
	if slices.Contains(strings.Fields(otherStages), name) {
		return nil, unmodelled("the stage " + name)
	}
	return nil, refuse(40324, "Unrecognized pipeline stage name: '%s'", name)
}

// documentStages turn one document into one.
var documentStages = []string{"$set", "$addFields", "$unset", "$project", "$replaceWith", "$replaceRoot"}

func each(run stage) step {
	return func(r *aggregation, in []bson.D) ([]bson.D, error) {
		out, room := make([]bson.D, len(in)), budget(maxStageSize)
		for i, d := range in {
			var err error
			if out[i], err = run(d, r.at); err == nil {
				err = room.spend(out[i])
			}
			if err != nil {
				return nil, err
			}
		}
		return out, nil
	}
}

func parseMatch(_ string, value any) (step, error) {
	filter, ok := value.(bson.D)
	if !ok {
		return nil, refuse(15959, "the match filter must be an expression in an object")
	}
	n, err := parseFilter(filter)
	return func(r *aggregation, in []bson.D) ([]bson.D, error) {
		out := []bson.D{}
		matches, err := n.matcher(r.at.collation)
		if err != nil {
			return nil, err
		}
		for _, d := range in {
			ok, err := matches(d, r.at)
			if err != nil {
				return nil, err
			}
			if ok {
				out = append(out, d)
			}
		}
		return out, nil
	}, err
}

func parseSortStep(_ string, value any) (step, error) {
	order, ok := value.(bson.D)
	if !ok {
		return nil, refuse(15973, "the $sort key specification must be an object")
	}
	if len(order) == 0 {
		return nil, refuse(15976, "$sort stage must have at least one sort key")
	}
	var q query
	if err := parseSort(&q, order); err != nil {
		return nil, err
	}
	return func(r *aggregation, in []bson.D) ([]bson.D, error) {
		w := winners{q: &q, sorted: true}
		for i, d := range in {
			if rules := r.at.collation; rules != nil {
				d = rules.document(d)
			}
			if _, err := w.add(&record{document: d, sequence: uint64(i)}); err != nil {
				return nil, err
			}
		}
		out := make([]bson.D, len(in))
		for i, r := range w.result() {
			out[i] = in[r.sequence]
		}
		return out, nil
	}, nil
}

func parseLimit(_ string, value any) (step, error) {
	n, ok := wholeNumber(value)
	if !ok {
		return nil, refuse(2107201, "invalid argument to $limit stage: Expected a number in: $limit: %s", format(value))
	}
	if n <= 0 {
		return nil, refuse(15958, "the limit must be positive")
	}
	return func(_ *aggregation, in []bson.D) ([]bson.D, error) { return in[:min(int64(len(in)), n)], nil }, nil
}

func parseSkip(_ string, value any) (step, error) {
	n, ok := wholeNumber(value)
	if !ok || n < 0 {
		return nil, refuse(5107200, "invalid argument to $skip stage: Expected a non-negative number in: $skip: %s", format(value))
	}
	return func(_ *aggregation, in []bson.D) ([]bson.D, error) { return in[min(int64(len(in)), n):], nil }, nil
}

func parseCount(_ string, value any) (step, error) {
	name, ok := value.(string)
	switch {
	case !ok || name == "":
		return nil, refuse(40156, "the count field must be a non-empty string")
	case strings.HasPrefix(name, "$"):
		return nil, refuse(40158, "the count field cannot be a $-prefixed path")
	case strings.Contains(name, "."):
		return nil, refuse(40160, "the count field cannot contain '.'")
	}
	return func(_ *aggregation, in []bson.D) ([]bson.D, error) {
		if len(in) == 0 {
			return []bson.D{}, nil
		}
		return []bson.D{{{Key: name, Value: narrow(int64(len(in)))}}}, nil
	}, nil
}

func parseFacet(_ string, value any) (step, error) {
	d, ok := value.(bson.D)
	if !ok || len(d) == 0 {
		return nil, refuse(40169, "the $facet specification must be a non-empty object")
	}
	facets := make([][]step, len(d))
	for i, field := range d {
		if err := checkFieldName(field.Key); err != nil {
			return nil, err
		}
		pipeline, err := documentsOf(field.Value, "arguments to $facet must be arrays")
		if err != nil {
			return nil, err
		}
		if err := refuseStages(pipeline, 40600, "%s is not allowed to be used within a $facet stage", notInFacets...); err != nil {
			return nil, err
		}
		if facets[i], err = parseSteps(pipeline, false); err != nil {
			return nil, err
		}
	}
	return func(r *aggregation, in []bson.D) ([]bson.D, error) {
		out, room := make(bson.D, len(d)), budget(maxValueSize)
		for i := range d {
			found, err := r.run(facets[i], in)
			if err != nil {
				return nil, err
			}
			out[i] = bson.E{Key: d[i].Key, Value: arrayOfDocuments(found)}
			if err := room.spend(out[i].Value); err != nil {
				return nil, err
			}
		}
		return []bson.D{out}, nil
	}, nil
}

// notInFacets are the stages that $facet refuses. Source: manual, "$facet", "Behavior".
var notInFacets = append([]string{"$facet", "$out", "$merge", "$geoNear", "$planCacheStats", "$search", "$searchMeta", "$vectorSearch"}, sources...)

// refuseStages refuses a pipeline inside of a stage that has one of the stages.
func refuseStages(pipeline []bson.D, code int32, text string, stages ...string) error {
	for _, d := range pipeline {
		if len(d) == 1 && slices.Contains(stages, d[0].Key) {
			return refuse(code, text, d[0].Key)
		}
	}
	return nil
}

func arrayOfDocuments(documents []bson.D) bson.A {
	a := make(bson.A, len(documents))
	for i, d := range documents {
		a[i] = d
	}
	return a
}

func documentsOf(value any, otherwise string) ([]bson.D, error) {
	a, ok := value.(bson.A)
	if !ok {
		return nil, refuse(40170, "%s, found: %s", otherwise, typeName(value))
	}
	documents := make([]bson.D, len(a))
	for i, e := range a {
		if documents[i], ok = e.(bson.D); !ok {
			return nil, refuse(codeTypeMismatch, "Each element of the 'pipeline' array must be an object")
		}
	}
	return documents, nil
}

func parseDocuments(_ string, value any) (step, error) {
	e, err := parseExpression(value)
	if err != nil {
		return nil, err
	}
	return func(r *aggregation, _ []bson.D) ([]bson.D, error) {
		v, err := e.evaluate(bson.D{}, r.at)
		if err != nil {
			return nil, err
		}
		return documentsOf(v, "$documents must be an array of objects")
	}, nil
}

// parseNothing is for stages about what a server is busy with: the model runs one command at a
// time, and is never busy.
func parseNothing(string, any) (step, error) {
	return func(*aggregation, []bson.D) ([]bson.D, error) { return []bson.D{}, nil }, nil
}

// parseSessions is for $listLocalSessions, of which the model knows the caller's.
func parseSessions(string, any) (step, error) {
	return func(r *aggregation, _ []bson.D) ([]bson.D, error) {
		if r.session == "" {
			return []bson.D{}, nil
		}
		return []bson.D{{
			{Key: "_id", Value: bson.D{{Key: "id", Value: bson.Binary{Subtype: bson.TypeBinaryUUID, Data: []byte(r.session)}}}},
			{Key: "lastUse", Value: r.at.time()},
		}}, nil
	}, nil
}

package fidelity

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// ignored are messages, clocks and bookkeeping. "details" explains a validation failure.
var ignored = strings.Fields(`$clusterTime operationTime electionId opTime errmsg codeName details
	topologyVersion note msg commitQuorum retriedStmtIds retriedStmtId dropped
	createdCollectionAutomatically`)

// envelopes are the fields that mark a document as the server's own. The order of its fields is
// not compared; in users' documents it is.
var envelopes = []string{"ok", "code", "ns", "operationType", "key", "validationLevel"}

// normalize removes from a reply what differs between two runs on the same server.
func normalize(reply bson.D, s step) bson.D {
	if get(s.command, "configureFailPoint") != nil {
		return doc("ok", get(reply, "ok")) // its count depends on earlier cases
	}
	return rewrite("", reply, func(key string, v any) any {
		if isVolatile(key, v) {
			return fmt.Sprintf("<%T>", v)
		}
		switch x := v.(type) {
		case bson.D:
			isEnvelope := func(e bson.E) bool { return slices.Contains(envelopes, e.Key) }
			if key == "updatedFields" || slices.ContainsFunc(x, isEnvelope) {
				slices.SortFunc(x, func(a, b bson.E) int { return strings.Compare(a.Key, b.Key) })
			}
			return slices.DeleteFunc(x, func(e bson.E) bool { return slices.Contains(ignored, e.Key) })
		case bson.A:
			if key == "values" || s.is("unordered") && key == "firstBatch" {
				slices.SortFunc(x, func(a, b any) int { return strings.Compare(text(a), text(b)) })
			}
		}
		return v
	}).(bson.D)
}

func isVolatile(key string, v any) bool {
	recent := func(t time.Time) bool { return time.Since(t).Abs() < time.Hour }
	switch x := v.(type) {
	case bson.ObjectID:
		return recent(x.Timestamp())
	case bson.DateTime:
		return recent(x.Time())
	case bson.Timestamp:
		return recent(time.Unix(int64(x.T), 0))
	case int64:
		return key == "id" && x != 0
	case string:
		return key == "_data" || strings.HasPrefix(x, "tmp.agg_out.")
	}
	return key == "uuid" || key == "lsid"
}

// text is canonical Extended JSON, which shows the types of numbers.
func text(v any) string {
	s := doc("", v).String()
	return s[len(`{"":`) : len(s)-1]
}

type verdict string

const (
	same       verdict = "same"
	refused    verdict = "refused" // with NotImplemented
	otherError verdict = "error"   // the model fails, and the server does not or in another way
	silent     verdict = "silent"  // the model succeeds with a wrong answer
)

// judge classifies the first difference, and says where it is.
func judge(server, model []bson.D) (verdict, string) {
	for i := range server {
		if text(server[i]) == text(model[i]) {
			continue
		}
		where := locate(fmt.Sprint("step ", i), server[i], model[i])
		switch errorCode(model[i]) {
		case nil:
			return silent, where
		case int32(238):
			return refused, where
		}
		return otherError, where
	}
	return same, ""
}

func errorCode(reply bson.D) any {
	if list, _ := get(reply, "writeErrors").(bson.A); len(list) > 0 {
		return get(list[0], "code")
	}
	return cmp.Or(get(reply, "code"), get(reply, "writeConcernError", "code"))
}

// locate descends to the smallest part that differs.
func locate(path string, server, model any) string {
	switch x := server.(type) {
	case bson.D:
		y, _ := model.(bson.D)
		for i := 0; len(x) == len(y) && i < len(x) && x[i].Key == y[i].Key; i++ {
			if text(x[i].Value) != text(y[i].Value) {
				return locate(path+"."+x[i].Key, x[i].Value, y[i].Value)
			}
		}
	case bson.A:
		y, _ := model.(bson.A)
		for i := 0; len(x) == len(y) && i < len(x); i++ {
			if text(x[i]) != text(y[i]) {
				return locate(fmt.Sprint(path, ".", i), x[i], y[i])
			}
		}
	}
	return fmt.Sprintf("%s: server %.900s, model %.900s", path, text(server), text(model))
}

func TestJudgeTellsDifferencesApart(t *testing.T) {
	server := doc("value", doc("a", int32(1), "b", nil))
	for _, row := range []struct {
		model bson.D
		want  verdict
	}{
		{append(doc("operationTime", 7), server...), same},
		{doc("value", doc("a", int64(1), "b", nil)), silent},
		{doc("value", doc("b", nil, "a", int32(1))), silent},
		{doc("value", doc("a", int32(1))), silent},
		{doc("code", int32(2)), otherError},
		{doc("writeErrors", bson.A{doc("code", int32(238))}), refused},
	} {
		if got, _ := judge([]bson.D{server}, []bson.D{normalize(row.model, step{})}); got != row.want {
			t.Errorf("%v is judged %s, want %s", row.model, got, row.want)
		}
	}
}

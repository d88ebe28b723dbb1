package commands

import (
	"hash/maphash"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// A shape is a hash of a command's filters without their values, and of its options. Commands of
// one shape have the same mutants, and listing those for each command would take a tenth of a run.
type shape uint64

var shapeSeed = maphash.MakeSeed()

func shapeOf(c *store.Command) shape {
	var h maphash.Hash
	h.SetSeed(shapeSeed)
	h.WriteString(string(c.Point))
	h.WriteString(place(c.Kind, c.Multi, c.Collection))
	hashDocument(&h, c.Filter)
	for _, o := range options {
		if o.applies(*c) {
			h.WriteString(o.name)
		}
	}
	for _, s := range c.Statements {
		h.WriteString(place(c.Kind, s.Multi, c.Collection))
		hashDocument(&h, s.Filter)
	}
	if c.Kind == store.Aggregate {
		for _, stage := range c.Pipeline {
			hashDocument(&h, stage)
		}
	}
	return shape(h.Sum64())
}

func hashDocument(h *maphash.Hash, d bson.D) {
	h.WriteByte('{')
	for _, field := range d {
		h.WriteString(field.Key)
		hashValue(h, field.Value)
	}
	h.WriteByte('}')
}

func hashValue(h *maphash.Hash, value any) {
	switch v := value.(type) {
	case bson.D:
		hashDocument(h, v)
	case bson.A:
		for _, element := range v {
			hashValue(h, element)
		}
	case string:
		if strings.HasPrefix(v, "$") { // a field that an expression reads
			h.WriteString(v)
		}
	}
}

package payload

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// Release 8f79ceb7 lists no codecs, and has the same label for a real registry and for the empty
// one of the recipe in docs/upgrading.md. Its consumers took every event to be from a publisher
// like themselves, and so do ours. Only a consumer with the recipe has evidence of two kinds of
// publisher: itself, and the deploy that uses the registry which it overrides.

// decodeUnlisted decodes an event of release 8f79ceb7. With the recipe, it reads the event as from
// either kind of publisher, and refuses it if both readings succeed and differ.
func decodeUnlisted[T any](c Codec, document bson.Raw, encoding Encoding) (T, error) {
	plain, plainErr := decode[T](c, document, Format{Encoding: encoding})
	codecs := c.overriddenCodecs(reflect.TypeFor[T](), encoding)
	if len(codecs) == 0 {
		return plain, plainErr
	}
	switch other, err := decode[T](c, document, Format{encoding, codecs}); {
	case err != nil:
		return plain, plainErr
	case plainErr != nil || reflect.DeepEqual(plain, other):
		return other, nil
	}
	var none T
	return none, fmt.Errorf("release 8f79ceb7 did not record whether it used the registry that this database overrides, "+
		`and the value depends on that; set the event's field codecs to ["%s"] if its publisher used it, or to [] if not, `+
		"and retry (see docs/upgrading.md)", strings.Join(codecs, `", "`))
}

// overriddenCodecs returns the codecs that the client's own registry would have listed for the
// type. It returns none if that registry cannot be the one that wrote the event.
func (c Codec) overriddenCodecs(t reflect.Type, encoding Encoding) []string {
	switch {
	case c.client.Overridden == nil:
		return nil
	case encoding == Client && c.client.OverriddenJSONTags: // it would have the other label
		return nil
	case len(c.surveyType(t).encoded) > 0: // the database has a real registry of its own
		return nil
	}
	var names []string
	walkTypes(t, encoding == ClientJSONTags, func(t reflect.Type) bool {
		registered := hasEncoder(c.client.Overridden, t)
		if registered {
			names = append(names, nameOf(t))
		}
		return !registered
	})
	slices.Sort(names)
	return slices.Compact(names)
}

package payload

import (
	"errors"
	"reflect"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// Release 8f79ceb7 lists no codecs, and has the same label for a real registry and for the empty
// one of the recipe in docs/upgrading.md. Its consumers took every event to be from a publisher
// like themselves, and so do ours. Only a consumer with the recipe has evidence of two kinds of
// publisher: itself, and the deploy that uses the registry which it overrides.

var errAmbiguous = errors.New("release 8f79ceb7 did not record whether it used the registry that this database overrides, " +
	`and the value depends on that; set the event's field codecs to ["` + anywhere + `"] if its publisher used it, ` +
	"or to [] if not, and retry (see docs/upgrading.md)")

// decodeUnlisted decodes an event of release 8f79ceb7. With the recipe, it reads the event as from
// either kind of publisher, and refuses it if both readings succeed and differ.
func decodeUnlisted[T any](c Codec, document bson.Raw, encoding Encoding) (none T, _ error) {
	plain, plainErr := decode[T](c, document, Format{Encoding: encoding})
	overridden, ok := c.overriddenFor(reflect.TypeFor[T]())
	switch {
	case !ok,
		encoding == Client && overridden.jsonTags,           // it would have the other label
		c.survey(c.own(), reflect.TypeFor[T]()).hasCodecs(): // the database has a real registry of its own
		return plain, plainErr
	}
	if _, err := c.dialectsFor(reflect.TypeFor[T](), document.Lookup(root), Format{encoding, []string{anywhere}}); err != nil {
		return none, errAmbiguous // there is no second reading to compare
	}
	s := c.survey(overridden, reflect.TypeFor[T]())
	switch other, err := decodeAs[T](c, document, overridden); {
	case err != nil:
		return plain, plainErr
	case plainErr != nil && s.lenient && s.encoded:
		// The plain reading may only lack a decoder, which does not show who wrote the rest.
	case plainErr != nil || reflect.DeepEqual(plain, other):
		return other, nil
	}
	return none, errAmbiguous
}

package payload_test

import (
	"encoding/json"
	"log/slog"
	"math/big"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"
	"uuid"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/payload"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/samplecodec"
)

func wantDelivered[T any](t *testing.T, client store.Codec, sent, want T) {
	t.Helper()
	stored, format, err := payload.Encode(codecOf(client), sent)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := payload.Decode[T](codecOf(client), stored, format); !reflect.DeepEqual(got, want) || err != nil {
		t.Errorf("got %#v, %v; want %#v", got, err, want)
	}
}

func TestAnInterfaceGetsGosGenericTypes(t *testing.T) {
	type holder struct {
		Pointer *struct{ Value any }
		Lists   map[string][]any
		Structs map[string]struct{ Value any }
	}
	nested := map[string]any{
		"charge": map[string]any{"cents": 4999.0, "lines": []any{map[string]any{}, nil, []any{"a"}}},
		"at":     time.UnixMilli(1500).UTC(),
		"bytes":  []byte("a"),
	}
	held := holder{&struct{ Value any }{nested}, map[string][]any{"a": {nested}}, map[string]struct{ Value any }{"a": {nested}}}
	for _, client := range []store.Codec{
		{}, {JSONTags: true}, {Registry: samplecodec.Milliseconds()}, {Decoder: (*bson.Decoder).ZeroMaps},
	} {
		wantDelivered(t, client, nested, nested)
		wantDelivered[any](t, client, nested, nested)
		wantDelivered(t, client, held, held)
	}
}

func TestBSONsTypesStayWhereTheyAreAskedFor(t *testing.T) {
	type declared struct {
		D bson.D
		M bson.M
		A bson.A
	}
	inner := bson.D{{Key: "at", Value: bson.A{bson.DateTime(1)}}}
	sent := declared{inner, bson.M{"a": inner}, bson.A{inner}}
	wantDelivered(t, store.Codec{}, sent, sent)

	withM := map[string]any{"a": bson.A{bson.M{"at": bson.DateTime(1)}}}
	wantDelivered(t, store.Codec{Decoder: (*bson.Decoder).DefaultDocumentM}, withM, withM)
}

func TestWhatGosTypesCannotHoldKeepsBSONs(t *testing.T) {
	for _, sent := range []any{
		bson.D{{Key: "a", Value: "first"}, {Key: "a", Value: "second"}},
		bson.Binary{Subtype: bson.TypeBinaryUUID, Data: make([]byte, 16)},
		bson.NewObjectID(), bson.NewDecimal128(1, 2),
	} {
		wantDelivered(t, store.Codec{}, sent, sent)
	}
}

// shade has the same text with and without its type.
type shade string

func (s shade) MarshalText() ([]byte, error) { return []byte(s), nil }

func TestAValueThatNeedsItsTypeIsRefusedInAnInterface(t *testing.T) {
	id := uuid.New()
	for path, sent := range map[string]any{
		"data[v]":       id,
		"data[v][0]":    []any{json.RawMessage(`{"a":1}`)},
		"data[v].Level": &struct{ Level slog.Level }{slog.LevelWarn},
		"data[v][a]":    map[string]*uuid.UUID{"c": &id, "a": &id, "b": &id},
		"data[v].From":  struct{ From netip.Addr }{},
	} {
		err := refusalOf(map[string]any{"v": sent})
		if err == nil || !strings.HasPrefix(err.Error(), path+" would be lost: in an interface") {
			t.Errorf("%s: got %v", path, err)
		}
	}

	type typed struct {
		ID    uuid.UUID
		Body  json.RawMessage
		Level slog.Level
	}
	sent := typed{id, json.RawMessage(`{"a":1}`), slog.LevelWarn}
	wantDelivered(t, store.Codec{}, sent, sent)
}

func TestAValueThatKeepsItsMeaningIsAcceptedInAnInterface(t *testing.T) {
	at := time.UnixMilli(1500).In(time.FixedZone("", 3600))
	wantDelivered(t, store.Codec{},
		[]any{shade("red"), &at, json.RawMessage(nil), json.Number("7")},
		[]any{"red", at.UTC(), nil, int64(7)})
	wantDelivered[any](t, store.Codec{Registry: samplecodec.BigInts()}, big.NewInt(1999), "1999")
}

// Customer is exported so that BSON writes it where it is embedded.
type Customer struct {
	Name string `json:"name"`
}

type charge struct {
	CustomerID string `json:"customer_id,omitempty"`
}

func TestAStructThatWouldLoseItsJSONNamesIsRefusedInAnInterface(t *testing.T) {
	type login struct {
		Password string `json:"-"`
	}
	type invoice struct{ Customer }
	for path, sent := range map[string]any{
		"data[v].CustomerID":            charge{},
		"data[v].Charges[0].CustomerID": struct{ Charges []*charge }{[]*charge{{"c1"}}},
		"data[v].Password":              &login{"secret"},
		"data[v].Customer":              invoice{},
		"data[v].N": struct {
			N int `json:"n,string"`
		}{5},
	} {
		err := refusalOf(map[string]any{"v": sent})
		if err == nil || !strings.HasPrefix(err.Error(), path+" would be lost: in an interface") {
			t.Errorf("%s: got %v", path, err)
		}
	}
}

func TestAStructArrivesUnderTheNamesThatItsTagsGive(t *testing.T) {
	type invoice struct {
		Customer   `bson:",inline"`
		CustomerID string `json:"customer_id" bson:"customer"`
		Password   string `json:"-" bson:"-"`
		Note       string
	}
	wantDelivered[any](t, store.Codec{}, invoice{Customer{"Ada"}, "c1", "secret", "paid"},
		map[string]any{"name": "Ada", "customer": "c1", "note": "paid"})
	wantDelivered[any](t, store.Codec{JSONTags: true}, charge{"c1"}, map[string]any{"customer_id": "c1"})
	wantDelivered(t, store.Codec{}, charge{"c1"}, charge{"c1"})
}

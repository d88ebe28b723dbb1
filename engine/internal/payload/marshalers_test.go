package payload_test

import (
	"encoding/json"
	"math"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// byPointer has both of its methods on the pointer.
type byPointer struct{ Cents int }

func (p *byPointer) MarshalBSON() ([]byte, error) { return bson.Marshal(bson.M{"amount": p.Cents}) }

func (p *byPointer) UnmarshalBSON(document []byte) error {
	cents, _ := bson.Raw(document).Lookup("amount").AsInt64OK()
	p.Cents = int(cents)
	return nil
}

// Amount is like the decimal type of a library.
type Amount struct{ cents int }

func (a Amount) MarshalBSONValue() (byte, []byte, error) {
	kind, value, err := bson.MarshalValue(a.cents)
	return byte(kind), value, err
}

func (a *Amount) UnmarshalBSONValue(kind byte, value []byte) error {
	return bson.UnmarshalValue(bson.Type(kind), value, &a.cents)
}

// price inherits the methods of Amount.
type price struct {
	Amount
	Currency string
	Label    string `bson:"-"`
}

// email has only a decoder, which normalizes.
type email struct {
	Address  string
	verified bool
}

func (e *email) UnmarshalBSON(document []byte) error {
	e.Address = strings.ToLower(bson.Raw(document).Lookup("address").StringValue())
	return nil
}

func TestEncodeRefusesWhatAMarshalerDoesNotCover(t *testing.T) {
	for want, err := range map[string]error{
		"data.Total would be lost: the marshaler of payload_test.byPointer": refusalOf(struct{ Total byPointer }{byPointer{4999}}),
		"data[a] would be lost: the marshaler":                              refusalOf(map[string]any{"a": byPointer{4999}}),
		"data.Currency would be lost: the marshaler of the embedded":        refusalOf(price{Amount: Amount{4999}, Currency: "EUR"}),
		"data[a].Currency would be lost":                                    refusalOf(bson.M{"a": &price{Currency: "EUR"}}),
		"data.verified would be lost":                                       refusalOf(email{"a@example.com", true}),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestEncodeAcceptsWhatAMarshalerCovers(t *testing.T) {
	for name, err := range map[string]error{
		"behind a pointer": refusalOf(&struct{ Total byPointer }{byPointer{4999}}),
		"in a slice":       refusalOf([]byPointer{{4999}}),
		"zero":             refusalOf(struct{ Total byPointer }{}),
		"omitted":          refusalOf(price{Amount: Amount{4999}, Label: "total"}),
		"normalized":       refusalOf(email{Address: "A@example.com"}),
	} {
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestTheEncodersRefusalNamesTheField(t *testing.T) {
	type file struct {
		Size json.Number `bson:",omitempty"`
		Hash uint64
	}
	for want, err := range map[string]error{
		"data.Files[1].Hash: ": refusalOf(&struct{ Files []file }{[]file{{}, {Hash: math.MaxUint64}}}),
		"data.Done: ":          refusalOf(struct{ Done func() }{}),
		"data.Rates: ":         refusalOf(struct{ Rates map[float64]int }{map[float64]int{0.5: 1}}),
		"data[a]: ":            refusalOf(bson.M{"c": 1i, "a": 1i, "b": 1i}),
	} {
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

package rawbson

import (
	"bytes"
	"fmt"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
)

func command(t testing.TB) bson.Raw {
	values := bson.A{
		"text", "", int32(1), int64(2), 0.5, bson.ObjectID{1}, true, nil, bson.DateTime(3), bson.Timestamp{T: 4, I: 5},
		bson.Binary{Subtype: 4, Data: []byte{6}}, bson.Binary{}, bson.A{}, bson.D{},
	}
	raw, err := bson.Marshal(bson.D{{Key: "find", Value: "jobs"}, {Key: "filter", Value: bson.D{{Key: "$in", Value: values}}}})
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func TestPlainDecodingAgreesWithTheDriverAfterAnyChangeOfAByte(t *testing.T) {
	whole := command(t)
	if _, ok := plainDocument(whole, 0); !ok {
		t.Fatal("a common type is left to the driver")
	}
	for at := range whole {
		for value := range 256 {
			raw := bytes.Clone(whole)
			raw[at] = byte(value)
			got, ok := plainDocument(raw, 0)
			if !ok {
				continue
			}
			want, err := byDriver(raw)
			gotBytes, _ := bson.Marshal(got) // these tell the types of numbers apart
			wantBytes, _ := bson.Marshal(want)
			if err != nil || fmt.Sprintf("%#v", got) != fmt.Sprintf("%#v", want) || !bytes.Equal(gotBytes, wantBytes) {
				t.Fatalf("%x is %#v, want %#v, %v", raw, got, want, err)
			}
		}
	}
}

func BenchmarkDecode(b *testing.B) {
	raw := command(b)
	for name, decode := range map[string]func(bson.Raw) (bson.D, error){"plain": Decode, "driver": byDriver} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				decode(raw)
			}
		})
	}
}

package mongosim

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

const nines = "9999999999999999999999999999999999" // 34 of them

// Source: IEEE 754-2008, "Preferred exponent" and "Rounding-direction attributes".
func TestDecimalsKeepTheirDigits(t *testing.T) {
	d := decimal
	for _, row := range []struct {
		operator string
		a, b     any
		want     string
	}{
		{"$add", d("1.10"), d("2.20"), "3.30"}, {"$add", d("1E+3"), int32(1), "1001"}, {"$add", d("0.1"), d("0.2"), "0.3"},
		{"$add", d(nines), d("1"), "1.000000000000000000000000000000000E+34"},
		{"$add", d(nines), d("0.5"), "1.000000000000000000000000000000000E+34"},
		{"$add", d("1000000000000000000000000000000000"), d("0.5"), "1000000000000000000000000000000000"},
		{"$subtract", d("5.00"), d("5"), "0.00"}, {"$subtract", int64(1), d("1.25"), "-0.25"}, {"$subtract", d("-0"), int32(0), "-0"},
		{"$multiply", d("19.90"), int32(3), "59.70"}, {"$multiply", d("10"), 1.2, "12.00000000000000"},
		{"$multiply", d("-1.5"), int32(0), "-0.0"},
		{"$multiply", d("1E+6000"), d("1E+6000"), "Infinity"}, {"$multiply", d("15E-6176"), d("0.1"), "2E-6176"},
		{"$multiply", d("25E-6176"), d("0.1"), "2E-6176"},
		{"$divide", d("1"), d("3"), "0.3333333333333333333333333333333333"},
		{"$divide", d("2"), int32(3), "0.6666666666666666666666666666666667"}, {"$divide", d("7.50"), int32(2), "3.75"},
		{"$divide", d("6.00"), d("2"), "3.00"},
	} {
		got, err := evaluate(t, doc(row.operator, a{row.a, row.b}), bson.D{})
		if found, is := got.(bson.Decimal128); err != nil || !is || found.String() != row.want {
			t.Errorf("%s %v %v = %v, %v; want %s", row.operator, row.a, row.b, got, err, row.want)
		}
	}
}

func TestUpdatesAndAccumulatorsKeepDecimalsExact(t *testing.T) {
	s := New(Options{})
	insert(t, s, doc("_id", 1, "price", decimal("19.90")), doc("_id", 2, "price", decimal("0.10")), doc("_id", 3, "price", 1))
	run(t, s, updateOne(doc("_id", 1), doc(
		"$inc", doc("price", decimal("0.10")), "$mul", doc("none", decimal("1.25")),
		"$max", doc("most", decimal("7.0")),
	)))
	if got, want := s.Documents("db", "c")[0], doc(
		"_id", int32(1), "price", decimal("20.00"), "most", decimal("7.0"), "none", decimal("0.00"),
	); !bsonval.Identical(got, want) {
		t.Errorf("got %s", bsonval.Format(got))
	}
	group := doc(
		"_id", nil, "sum", doc("$sum", "$price"), "mean", doc("$avg", "$price"), "least", doc("$min", "$price"),
		"most", doc("$max", "$price"),
	)
	found := run(t, s, store.Command{Kind: store.Aggregate, Collection: "c", Pipeline: stages(doc("$group", group))}).Documents[0]
	if want := doc(
		"_id", nil, "sum", decimal("21.10"), "mean", decimal("7.033333333333333333333333333333333"),
		"least", decimal("0.10"), "most", decimal("20.00"),
	); !bsonval.Identical(found, want) {
		t.Errorf("got %s", bsonval.Format(found))
	}
}

func TestUnmodelledDecimalOperationsAreRefused(t *testing.T) {
	d := decimal("1.5")
	for _, expression := range []bson.D{
		doc("$abs", d), doc("$floor", d), doc("$ceil", d), doc("$round", d), doc("$trunc", a{d, 1}), doc("$sqrt", d),
		doc("$pow", a{d, 2}), doc("$mod", a{d, 2}),
		doc("$add", a{d, 0.5}), doc("$sum", a{0.5, d}), doc("$add", a{"$$NOW", d}), doc("$subtract", a{"$$NOW", d}),
		doc("$multiply", a{d, decimal("NaN")}),
	} {
		if _, err := evaluate(t, expression, bson.D{}); code(err) != mongoerr.NotImplemented {
			t.Errorf("%s: %v", bsonval.Format(canonical(t, expression)), err)
		}
	}
}

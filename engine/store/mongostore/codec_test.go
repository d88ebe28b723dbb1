package mongostore_test

import (
	"reflect"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
)

// TestCodecCoversEveryOptionOfTheDriver fails when an upgrade of the driver adds an option, or
// moves the fields that Codec reads.
func TestCodecCoversEveryOptionOfTheDriver(t *testing.T) {
	codecOf := func(o *options.DatabaseOptionsBuilder) store.Codec {
		codec, err := mongostore.New(new(mongo.Client).Database("shop", o)).Codec()
		if err != nil {
			t.Fatal(err)
		}
		return codec
	}
	registry := bson.NewRegistry()
	if got := codecOf(options.Database().SetRegistry(registry)).Registry; got != registry {
		t.Errorf("got registry %p, want %p", got, registry)
	}
	if codec := codecOf(options.Database().SetBSONOptions(&options.BSONOptions{})); !reflect.ValueOf(codec).IsZero() {
		t.Errorf("without options: got %+v", codec)
	}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[options.BSONOptions]()) {
		var o options.BSONOptions
		reflect.ValueOf(&o).Elem().FieldByIndex(field.Index).SetBool(true)
		if reflect.ValueOf(codecOf(options.Database().SetBSONOptions(&o))).IsZero() {
			t.Errorf("%s is ignored", field.Name)
		}
	}
}

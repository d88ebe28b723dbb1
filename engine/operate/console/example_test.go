package console_test

import (
	"net/http"
	"os"

	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/operate/console"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
)

func ExampleNew() {
	var database *mongo.Database // the engine's

	client, err := operate.New(operate.Options{Store: mongostore.New(database)})
	if err != nil {
		panic(err)
	}
	handler, err := console.New(client, console.Options{
		AllowActions: true,
		Token:        os.Getenv("CONSOLE_TOKEN"),
		Hosts:        []string{"admin.example.com"},
	})
	if err != nil {
		panic(err)
	}
	http.Handle("/queue/", http.StripPrefix("/queue", handler))
}

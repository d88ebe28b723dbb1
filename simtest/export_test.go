package simtest

import (
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
)

// Mongo has functions of package simmongo, which a test inside this package cannot import. The
// external tests set them.
var Mongo struct {
	Database  func(*Process) *mongo.Database
	Insert    func(w *World, collection string, documents ...any)
	Documents func(w *World, collection string) []bson.D
}

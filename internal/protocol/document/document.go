// Package document reads single fields of BSON documents.
package document

import "go.mongodb.org/mongo-driver/v2/bson"

// Get returns the value of a field, or nil if there is none.
func Get(d bson.D, key string) any {
	for i := range d {
		if d[i].Key == key {
			return d[i].Value
		}
	}
	return nil
}

// Text returns the value of a string field, or "".
func Text(d bson.D, key string) string {
	text, _ := Get(d, key).(string)
	return text
}

// Has reports whether the field exists.
func Has(d bson.D, key string) bool {
	for i := range d {
		if d[i].Key == key {
			return true
		}
	}
	return false
}

// Integer converts any BSON number to an int64, since drivers store integers in different types.
// Other values yield zero.
func Integer(value any) int64 {
	switch n := value.(type) {
	case int32:
		return int64(n)
	case int64:
		return n
	case float64:
		return int64(n)
	}
	return 0
}

package wire

import "go.mongodb.org/mongo-driver/v2/bson"

// scale is what sizes are divided by. Source: manual, "collStats", scale.
func (r *request) scale() int64 {
	if !has(r.document, "scale") {
		return 1
	}
	scale := r.number64("scale")
	if scale < 1 {
		r.fail(refuse(51024, "BSON field 'scale' value must be >= 1, actual value '%d'", scale))
	}
	return scale
}

func (r *request) collectionStats() (stats bson.D, err error) {
	name, scale := r.collection(), r.scale()
	err = r.locked(func() (err error) {
		stats, err = r.model.CollectionStats(r.database, name, scale)
		return err
	})
	return stats, err
}

func (r *request) databaseStats() (stats bson.D, err error) {
	scale := r.scale()
	err = r.locked(func() error {
		stats = r.model.DatabaseStats(r.database, scale)
		return nil
	})
	return stats, err
}

package crashtable

// Which runs repeat an application's first start, and which begin with what it has left.

import "time"

// StartUp is the virtual time that the programs of a service get before its first request.
const StartUp = 5 * time.Second

// Start says how a run begins.
type Start int

// The starts.
const (
	// Fresh runs begin with the stores as the test has filled them.
	Fresh Start = iota
	// Saving is Fresh for the run whose stores, disks and clock are saved at its end.
	Saving
	// Resumed runs begin with those. They fail with an error if that run could not be saved.
	Resumed
)

// SceneOf describes the next run of a scene. It is zero unless the subject has a SceneOf.
func (u *Usuals) SceneOf(name string) Scene {
	if u.sceneOf == nil {
		return Scene{}
	}
	return u.sceneOf(name)
}

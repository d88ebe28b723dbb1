package backend

// Saver is a store whose data later runs can start from.
type Saver interface {
	// Save is called just before Close. It keeps what a clean restart of the server would.
	Save() (Restore, error)
}

// Restore gives the saved data to a store of another run, as it is attached. Runs are concurrent.
type Restore func(Store) error

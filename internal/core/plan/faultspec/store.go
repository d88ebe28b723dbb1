package faultspec

// Store is all that the core knows of a kind of store, apart from what each of its calls says.
type Store struct {
	// Name begins its injection points. Title is what its users call it.
	Name  Backend
	Title string
	Model Model
	// Handshakes has the verbs of the calls that only look after their connection.
	Handshakes []string
	// Failover is the kind of fault that takes its server away, or "". ExplainFailover takes the
	// fault's count, and may be nil.
	Failover        string
	ExplainFailover func(count int) string
	// Demotes says that a failover can leave its open connections read-only. Its sessions then
	// implement backend.Demoter.
	Demotes bool
	// Notifies says that it pushes notifications, which a fault may drop.
	Notifies bool
	// IsEmbedded says that it is a library, which keeps its data on the caller's disk.
	IsEmbedded bool
}

// Model says what a store holds, and so how its replies are to be read.
type Model int

// The models. The zero value is for a backend that is no store.
const (
	// Tables has sessions, counts the rows of each statement, and says which statement has
	// committed a write.
	Tables Model = iota + 1
	// Keys has objects whose names contain IDs. Any call but a read may have changed them.
	Keys
	// Topics says which calls write, and names the topic in the third part of their points.
	Topics
	// Outside is like Topics, but what it accepts is a side effect, and no data of the application.
	Outside
)

var (
	stores  []*Store
	noStore Store
)

// AddStore adds the backend of a store. Call it while the program initializes.
func AddStore(store Store) {
	if store.IsEmbedded {
		local = append(local, store.Name)
	} else {
		remote = append(remote, store.Name)
	}
	stores = append(stores, &store)
}

// Stores lists those that have been added.
func Stores() []*Store { return stores }

// Store returns the description of a backend, which is zero if the backend is no store.
func (b Backend) Store() *Store {
	for _, store := range stores {
		if store.Name == b {
			return store
		}
	}
	return &noStore
}

// Is reports whether the backend is a store with a model.
func (b Backend) Is(model Model) bool { return b.Store().Model == model }

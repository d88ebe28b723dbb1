package console

import (
	"net/http"
	"sync"
)

// maxSubmissions is how many forms are remembered.
const maxSubmissions = 1000

// submissions remembers the outcome of each form, so that a double click or a reload shows it
// again. A repeat that reaches another process finds its selection changed, and says so.
type submissions struct {
	mutex    sync.Mutex
	outcomes map[string]func() (view, error)
	keys     []string // oldest first
}

// once runs the form's action unless it has run. It waits for one that is still running. After an
// error the form may be corrected or repeated, so that outcome is forgotten.
func (s *submissions) once(r *http.Request, act func() (view, error)) (view, error) {
	id := r.PostForm.Get("form")
	if id == "" {
		return act()
	}
	key := id + " " + r.URL.RequestURI()
	v, err := s.outcome(key, act)()
	if err != nil {
		s.mutex.Lock()
		defer s.mutex.Unlock()
		delete(s.outcomes, key)
	}
	return v, err
}

func (s *submissions) outcome(key string, act func() (view, error)) func() (view, error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if known := s.outcomes[key]; known != nil {
		return known
	}
	if s.outcomes == nil {
		s.outcomes = map[string]func() (view, error){}
	}
	if len(s.keys) == maxSubmissions {
		delete(s.outcomes, s.keys[0])
		s.keys = s.keys[1:]
	}
	s.keys = append(s.keys, key)
	s.outcomes[key] = sync.OnceValues(act)
	return s.outcomes[key]
}

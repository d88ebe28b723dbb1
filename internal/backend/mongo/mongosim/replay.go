package mongosim

// Replay applies the oplog of another server to a new one, as a secondary would. It shares only
// immutable documents with that server, so several may replay the same entries concurrently.
func (s *Server) Replay(entries []Entry) error {
	for _, e := range entries {
		e.Origin = nil // the sessions are gone
		if e.Detail != nil && e.Detail.Settings.document != nil {
			detail := *e.Detail
			var err error
			if detail.Settings, err = newSettings(detail.Settings.document); err != nil { // compiled ones have state
				return err
			}
			e.Detail = &detail
		}
		s.applyEntry(e)
	}
	return nil
}

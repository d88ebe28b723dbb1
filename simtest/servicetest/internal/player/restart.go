package player

import "slices"

// Restarted lists the processes that have started again.
func (p *Player) Restarted() []string {
	lives := 1
	if p.stages.needsMigration() {
		lives++
	}
	return slices.DeleteFunc(slices.Concat(p.app.Workers()...), func(worker string) bool { return p.Run.Current(worker).Life <= lives })
}

package postgres

// template0 and template1, which CREATE DATABASE copies. They have twice as many files as all the
// rest, so a server gets them only once a run needs them.

import (
	"fmt"
	"io/fs"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
)

var templates = []string{"template0", "template1"}

// templateSalt is SQL, so that all clusters can share one cached copy of the templates, and each
// database still gets UUIDs of its own.
const templateSalt = "current_setting('cluster_name') || current_database()::text || ' '"

// runInTemplates needs the server to be stopped, since template0 accepts no connections.
func (c *Cluster) runInTemplates(script string) error {
	for _, name := range templates {
		cmd := c.Command(c.template(), "postgres", "--single", "-j", "-F", "-D", "data", "-c", "exit_on_error=on", name)
		cmd.Stdin = strings.NewReader(script)
		if err := lockstep.Run(cmd); err != nil {
			return err
		}
	}
	return nil
}

// setTemplatesAside moves their entries from files to templateFiles.
func (c *Cluster) setTemplatesAside() {
	c.templateFiles = map[string]fs.FileInfo{}
	for _, d := range c.databases {
		if !d.isTemplate() {
			continue
		}
		for name, file := range c.files {
			if strings.HasPrefix(name+"/", "/base/"+d.oid+"/") {
				c.templateFiles[name] = file
				delete(c.files, name)
			}
		}
	}
}

// copyTemplates is safe while the server runs, since it has not opened them yet.
func (s *server) copyTemplates() {
	if s.hasTemplates {
		return
	}
	s.hasTemplates = true
	if err := s.cluster.copyFiles(s.cluster.templateFiles, nil, s.path("data")); err != nil {
		s.fail(fmt.Errorf("copy the templates: %w", err))
	}
}

// prepareTemplates instruments template1, which saves doing so in each copy of it.
func (s *server) prepareTemplates() {
	if s.hasTemplates {
		return
	}
	s.copyTemplates()
	for _, d := range s.cluster.databases {
		if d.name == "template1" && d.allowsConnections {
			s.instrument(d.name)
		}
	}
}

package progress

import (
	"sync"

	"github.com/spf13/cobra"
)

// Stages is a Meter for work that the command sees only through a callback. It starts with the
// first count, and again after Close. It is safe for concurrent use.
type Stages struct {
	command *cobra.Command
	mu      sync.Mutex
	meter   *Meter
}

// NewStages returns Stages that show nothing yet.
func NewStages(c *cobra.Command) *Stages { return &Stages{command: c} }

// Show reports a count. An empty what is the same as Close.
func (s *Stages) Show(what string, unit Unit, done, total int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case what != "":
		if s.meter == nil {
			s.meter = Start(s.command, what, unit)
		}
		s.meter.Stage(what, unit)
		s.meter.Set(done, total)
	case s.meter != nil:
		s.meter.Close()
		s.meter = nil
	}
}

// Close erases the line.
func (s *Stages) Close() { s.Show("", "", 0, 0) }

// Package progress shows the progress of a job or other long work on stderr. It redraws lines in
// place on a terminal, and prints plain lines elsewhere.
package progress

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/internal/text/layout"
)

// Progress shows a person how a job advances.
type Progress interface {
	Show(*api.JobStatus) error
	Interrupt(print func()) // lets print write whole lines above the progress
	Close() error           // leaves the last output in place
}

// None shows nothing.
type None struct{}

func (None) Show(*api.JobStatus) error { return nil }
func (None) Interrupt(print func())    { print() }
func (None) Close() error              { return nil }

// New returns a live view if the command's stderr is a terminal that can move its cursor, and plain
// lines otherwise. A parent that draws the progress gets events instead. With --no-progress the
// result shows nothing.
func New(c *cobra.Command) Progress {
	switch w := c.ErrOrStderr(); {
	case Off(c):
		return None{}
	case cli.ParentDrawsProgress():
		return &events{}
	case Redraws(w):
		return newLive(layout.Raw(w).(*os.File))
	default:
		return &lines{w: w, now: time.Now}
	}
}

// Printf prints a line of progress on the command's stderr, unless the command was given
// --no-progress. It ignores write errors, like a Meter.
func Printf(c *cobra.Command, format string, args ...any) {
	if !Off(c) {
		_, _ = fmt.Fprintf(c.ErrOrStderr(), format, args...)
	}
}

// Redraws reports whether w is a terminal that can move its cursor.
func Redraws(w io.Writer) bool { return layout.IsTerminal(w) && os.Getenv("TERM") != "dumb" }

// Patient returns a Progress that shows why a job waits only after a while. Within one
// process the workers are ready in a moment.
func Patient(p Progress) Progress { return &patient{progress: p} }

type patient struct {
	progress Progress
	mu       sync.Mutex
	held     *api.JobStatus // has waited since timer was set
	overdue  bool           // the wait has been shown
	timer    *time.Timer
}

func (p *patient) Show(s *api.JobStatus) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	waits := s.GetReason() != "" && s.GetPhase() == api.Phase_PHASE_RUNNING
	switch before := p.held; {
	case !waits:
		p.held = nil
		return p.progress.Show(s)
	case before != nil && before.GetStep() == s.GetStep():
		p.held = s // the timer runs, or has run
		if p.overdue && s.GetReason() != before.GetReason() {
			return p.progress.Show(s)
		}
		return nil
	}
	p.held, p.overdue = s, false
	if p.timer != nil {
		p.timer.Stop()
	}
	p.timer = time.AfterFunc(lineInterval, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.held != nil {
			p.overdue = true
			_ = p.progress.Show(p.held) // if that fails, the next status fails too
		}
	})
	return nil
}

func (p *patient) Interrupt(print func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.progress.Interrupt(print)
}

func (p *patient) Close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held = nil
	if p.timer != nil {
		p.timer.Stop()
	}
	return p.progress.Close()
}

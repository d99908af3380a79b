package progress

import (
	"fmt"
	"io"
	"time"

	"convoy/internal/jobs/pace"
	"convoy/internal/text"
)

// Steps shows on a terminal how many of a number of steps are done. Elsewhere it shows
// nothing.
type Steps struct {
	terminal io.Writer // nil if there is none
	now      func() time.Time
	began    time.Time
	last     time.Time
}

// NewSteps returns a Steps that writes to w.
func NewSteps(w io.Writer) *Steps {
	c := &Steps{now: time.Now}
	if IsTerminal(w) {
		c.terminal = w
	}
	return c
}

// Show draws the line, at most once in drawEvery.
func (c *Steps) Show(done, total int) {
	now := c.now()
	if c.began.IsZero() {
		c.began = now
	}
	if c.terminal == nil || now.Sub(c.last) < drawEvery {
		return
	}
	c.last = now
	line := fmt.Sprintf("step %d/%d", done, total)
	if took := now.Sub(c.began); took >= pace.Least {
		line += "  " + text.Roughly(time.Duration(float64(took)/float64(done)*float64(total-done))) + " left"
	}
	_, _ = fmt.Fprint(c.terminal, "\r\x1b[K"+line) // the work goes on if the terminal is gone
}

// Clear removes the line.
func (c *Steps) Clear() {
	if c.terminal != nil && !c.last.IsZero() {
		_, _ = fmt.Fprint(c.terminal, "\r\x1b[K")
	}
}

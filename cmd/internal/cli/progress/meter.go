package progress

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/internal/cluster/ledger"
	"convoy/internal/system/host"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// A Unit is what a Meter counts: Bytes, or a noun in the plural such as "images".
type Unit string

// Bytes are shown as sizes, with a speed.
const Bytes Unit = "bytes"

const (
	drawAfter = time.Second            // on a terminal, shorter work shows nothing
	drawEvery = 100 * time.Millisecond // on a terminal
	logEvery  = 30 * time.Second       // in a file or a pipe
	eraseLine = "\r\x1b[K"
)

// A Meter shows how far long work has come:
//
//	uploading pets  120 MiB of 431 MiB  28.6 MiB/s  11s left
//
// On a terminal the line appears after a second and is updated in place. A file or a pipe gets
// a line every 30 seconds. A Meter is safe for concurrent use. It ignores write errors, because
// the work is worth finishing if stderr is gone.
type Meter struct {
	w        io.Writer
	terminal bool

	mu          sync.Mutex
	timer       *time.Timer // nil if the meter is off or closed
	drawn       bool
	what        string
	unit        Unit
	done, total int64
	since       time.Time // of the first count; zero before it
	first       int64     // the first count: a resumed download does not begin at 0
}

// Start returns a Meter on the command's stderr. It shows nothing if the command was given
// --no-progress. Close it before the command prints anything else.
func Start(c *cobra.Command, what string, unit Unit) *Meter {
	if Off(c) {
		return &Meter{}
	}
	return start(c.ErrOrStderr(), Redraws(c.ErrOrStderr()), what, unit)
}

// Flag adds --no-progress to a command.
func Flag(c *cobra.Command) {
	c.Flags().Bool("no-progress", false, "do not show progress")
	help.Output.Add(c.Flags(), "no-progress")
}

// Off reports whether the command was given --no-progress.
func Off(c *cobra.Command) bool {
	f := c.Flags().Lookup("no-progress")
	return f != nil && f.Value.String() == "true"
}

func start(w io.Writer, terminal bool, what string, unit Unit) *Meter {
	m := &Meter{w: layout.Raw(w), terminal: terminal, what: what, unit: unit}
	delay := logEvery
	if terminal || cli.ParentDrawsProgress() {
		delay = drawAfter
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.timer = time.AfterFunc(delay, m.draw)
	return m
}

// Stage names the part of the work that later counts belong to. A new name resets the count.
func (m *Meter) Stage(what string, unit Unit) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if what != m.what || unit != m.unit {
		m.what, m.unit, m.done, m.total, m.since = what, unit, 0, 0, time.Time{}
	}
}

// Set records that done of total units are done. A total of 0 means unknown.
func (m *Meter) Set(done, total int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.set(done, total)
}

// Count is Set for callbacks that count in int.
func (m *Meter) Count(done, total int) { m.Set(int64(done), int64(total)) }

// Write adds the length of p to the count, for io.TeeReader and io.MultiWriter.
func (m *Meter) Write(p []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.set(m.done+int64(len(p)), m.total)
	return len(p), nil
}

// File returns a reader of f that counts towards its size, which a pipe does not have.
func (m *Meter) File(f *os.File) io.Reader {
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
		m.Set(0, info.Size())
	}
	return io.TeeReader(f, m)
}

func (m *Meter) set(done, total int64) {
	if m.since.IsZero() || done < m.first {
		m.since, m.first = time.Now(), done
	}
	m.done, m.total = done, total
}

// Above calls print while the meter's line is erased, so that what it prints stays readable.
func (m *Meter) Above(print func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	drawn := m.drawn
	m.erase()
	if print(); drawn { // otherwise frequent calls make it flicker
		m.drawInPlace()
	}
}

// Close erases the meter's line and stops the meter. It may be called more than once.
func (m *Meter) Close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.timer != nil {
		m.timer.Stop()
		m.timer = nil
	}
	m.erase()
}

func (m *Meter) erase() {
	if m.drawn {
		_, _ = io.WriteString(m.w, eraseLine)
		m.drawn = false
	}
}

func (m *Meter) draw() {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.timer == nil:
	case cli.ParentDrawsProgress():
		cli.SendToParent("count", count{printable.Text(m.what) + m.numbers(), m.done, m.total})
		m.timer.Reset(sendEvery)
	case m.terminal:
		m.drawInPlace()
		m.timer.Reset(drawEvery)
	default:
		_, _ = fmt.Fprintln(m.w, printable.Text(m.what)+m.numbers())
		m.timer.Reset(logEvery)
	}
}

func (m *Meter) drawInPlace() {
	// A line that wraps cannot be erased, so a long name gives way to the numbers.
	room, numbers := layout.Page(m.w)-1, m.numbers()
	what := layout.Cut(printable.Text(m.what), max(room/3, room-len(numbers)))
	_, _ = io.WriteString(m.w, eraseLine+layout.Cut(what+numbers, room))
	m.drawn = true
}

// numbers returns the count, the speed and the time left, as far as they are known.
func (m *Meter) numbers() string {
	if m.since.IsZero() {
		return ""
	}
	format, noun := func(n int64) string { return strconv.FormatInt(n, 10) }, " "+string(m.unit)
	if m.unit == Bytes {
		format, noun = host.Bytes, ""
	}
	out := "  " + format(m.done)
	if m.total > 0 {
		out += " of " + format(m.total)
	}
	out += noun
	if took := time.Since(m.since); took >= ledger.MinMeasuredTimeForEstimate && m.done > m.first {
		speed := float64(m.done-m.first) / took.Seconds()
		if m.unit == Bytes {
			out += "  " + format(int64(speed)) + "/s"
		}
		if m.total > m.done {
			out += "  " + text.Roughly(time.Duration(float64(m.total-m.done)/speed*float64(time.Second))) + " left"
		}
	}
	return out
}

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

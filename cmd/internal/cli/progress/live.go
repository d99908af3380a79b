package progress

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"runtime"
	"strings"
	"sync"

	"convoy/api"
	"convoy/internal/apitext"
	"convoy/internal/runs"
	"convoy/internal/system/sleep"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// live redraws a few lines on a terminal in place. It reads no input and handles no signals, so the
// terminal keeps its settings and an interrupt reaches the program.
type live struct {
	terminal *os.File
	stop     context.CancelFunc
	drawing  sync.WaitGroup
	writing  sync.Mutex // not mu, so that a blocked terminal does not delay Show
	mu       sync.Mutex
	view     view
}

func newLive(terminal *os.File) *live {
	ctx, stop := context.WithCancel(context.Background())
	l := &live{terminal: terminal, stop: stop}
	l.view.colors = os.Getenv("NO_COLOR") == "" &&
		(strings.Contains(os.Getenv("TERM"), "256color") || os.Getenv("COLORTERM") != "" || runtime.GOOS == "windows")
	l.drawing.Go(func() {
		for {
			l.draw()
			if !sleep.For(ctx, drawEvery) {
				return
			}
		}
	})
	return l
}

func (l *live) Show(s *api.JobStatus) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.view.status = s
	return nil
}

func (l *live) draw() {
	l.writing.Lock()
	defer l.writing.Unlock()
	width := layout.Page(l.terminal)
	l.mu.Lock()
	change := l.view.redraw(width)
	l.mu.Unlock()
	_, _ = l.terminal.WriteString(change) // Close reports a terminal that is gone
}

func (l *live) Interrupt(print func()) {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	erase := l.view.erase()
	l.mu.Unlock()
	_, _ = l.terminal.WriteString(erase)
	print()
}

func (l *live) Close() error {
	l.stop()
	l.drawing.Wait()
	l.draw()
	_, err := fmt.Fprintln(l.terminal) // a blank line before the result
	return err
}

// view turns statuses into text for a terminal.
type view struct {
	colors  bool // whether it may use 256 of them
	status  *api.JobStatus
	shown   string
	results results
	work    runs.WorkMeter
}

// span is text with a style, which is a parameter of ECMA-48's "select graphic rendition".
type span struct{ style, text string }

const plain, strong, faint = "0", "1", "2"

const up, erase, eraseBelow, wrapOff, wrapOn = "\x1b[A", "\x1b[K", "\x1b[J", "\x1b[?7l", "\x1b[?7h"

// erase returns the text that removes the last drawing.
func (v *view) erase() string {
	lines := strings.Count(v.shown, "\n")
	v.shown = ""
	return "\r" + strings.Repeat(up, lines) + eraseBelow
}

// redraw returns the text that replaces the last drawing. It leaves the cursor under the lines,
// where the terminal writes ^C. Lines are cut to the width, and wrapping is off in case it shrinks.
func (v *view) redraw(width int) string {
	var frame string
	for _, line := range v.lines(width) {
		frame += erase
		room := width
		for _, s := range line {
			shown := layout.Cut(printable.Text(s.text), room)
			room -= layout.Width(shown)
			frame += "\x1b[" + s.style + "m" + shown + "\x1b[m"
		}
		frame += "\n"
	}
	if frame == v.shown {
		return ""
	}
	back := "\r" + strings.Repeat(up, strings.Count(v.shown, "\n"))
	if strings.Count(frame, "\n") < strings.Count(v.shown, "\n") {
		back += eraseBelow
	}
	v.shown = frame
	return back + wrapOff + frame + wrapOn
}

func (v *view) lines(width int) [][]span {
	s := v.status
	if s == nil {
		return [][]span{{{faint, "starting"}}}
	}
	head := "  " + position(s)
	if s.GetPhase() != api.Phase_PHASE_RUNNING {
		head += "  " + s.GetPhase().Name()
	}
	lines := [][]span{{{strong, s.GetJob()}, {plain, head}}}
	if layout.Width(s.GetJob()+head) > width {
		lines = [][]span{{{strong, s.GetJob()}}, {{plain, head}}}
	}
	const speedWidth = len("  images/s 123456  left 10h00m")
	speed := facts("  ", [][2]string{{"images/s", text.Rate(s.GetImagesPerSecond())}, {"left", runs.Left(s)}})
	lines = append(lines, append(v.bar(min(width-2-speedWidth, 60)), speed...),
		facts("", append([][2]string{{"loss", apitext.TrainLoss(s)}}, v.results.of(s, s.Validation == nil || s.HasTest)...)))
	if why := cmp.Or(printable.Text(s.GetReason()), runs.Extracting(s)); why != "" {
		for _, line := range layout.Wrap(why, width) {
			lines = append(lines, []span{{plain, line}})
		}
	}
	return lines
}

// facts writes the names and values of those that have one. gap comes before the first.
func facts(gap string, all [][2]string) (line []span) {
	for _, f := range all {
		if f[1] != "" {
			line = append(line, span{faint, gap + f[0] + " "}, span{strong, f[1]})
			gap = "  "
		}
	}
	return line
}

func (v *view) bar(width int) (bar []span) {
	done := v.work.Done(v.status)
	percent := fmt.Sprintf(" %3.0f%%", math.Floor(100*done))
	cells := max(0, width-len(percent))
	blend := []string{"62", "63", "99", "135", "171", "207"} // from blue to pink
	for i := range int(math.Round(done * float64(cells))) {
		cell := span{plain, "█"}
		if v.colors {
			cell.style = "38;5;" + blend[i*len(blend)/cells]
		}
		bar = append(bar, cell)
	}
	return append(bar, span{faint, strings.Repeat("░", cells-len(bar))}, span{plain, percent})
}

package progress

import (
	"fmt"
	"io"
	"time"

	"convoy/internal/jobs/pace"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// Download shows a download: in one line that is drawn again on a terminal, elsewhere in a
// plain line at the start of each file and at each tenth of a large one.
type Download struct {
	w        io.Writer
	terminal bool
	now      func() time.Time

	file  string
	tenth int64
	began time.Time // when the first bytes of the file arrived
	first int64     // bytes that were here then
	last  time.Time // of the last line on a terminal
}

// largeDownload is the size in bytes from which a file gets more than one plain line.
const largeDownload = 10e6

// NewDownload returns a Download that writes to w.
func NewDownload(w io.Writer) *Download {
	return &Download{w: w, terminal: IsTerminal(w), now: time.Now}
}

// Show takes in that done of total bytes of a file are here; total is 0 if unknown.
func (p *Download) Show(file string, done, total int64) {
	now := p.now()
	if file != p.file {
		p.Close()
		p.file, p.tenth, p.began, p.first, p.last = file, -1, now, done, time.Time{}
	}
	out := fmt.Sprintf("%s  %s", file, text.Megabytes(done))
	if total > 0 {
		out = fmt.Sprintf("%s  %s of %s", file, text.Megabytes(done), text.Megabytes(total))
	}
	switch {
	case p.terminal:
		if now.Sub(p.last) < drawEvery && done != total {
			return
		}
		p.last = now
		if took := now.Sub(p.began); took >= pace.Least && done > p.first {
			speed := float64(done-p.first) / took.Seconds()
			out += fmt.Sprintf("  %s/s", text.Megabytes(int64(speed)))
			if total > done {
				out += "  " + text.Roughly(time.Duration(float64(total-done)/speed*float64(time.Second))) + " left"
			}
		}
		_ = layout.Printf(layout.Raw(p.w), "\r\x1b[K%s", out) // as in print
	case p.tenth < 0, total >= largeDownload && done*10/total > p.tenth:
		p.tenth = 0
		if total > 0 {
			p.tenth = done * 10 / total
		}
		p.print(out + "\n")
	}
}

// Trouble says why a download is tried again.
func (p *Download) Trouble(why error) {
	p.Close()
	p.print(printable.Sprintf("%v: trying again\n", why))
}

// Close leaves the last output in place.
func (p *Download) Close() {
	if p.terminal && !p.last.IsZero() {
		p.print("\n")
		p.last = time.Time{}
	}
}

// print ignores errors: the download is worth finishing if stderr is gone.
func (p *Download) print(text string) { _, _ = fmt.Fprint(p.w, text) }

package web

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"
	"time"

	"gonum.org/v1/plot"

	"convoy/api"
	"convoy/internal/picture"
)

const maxPoints = 200 // of a curve

type sample struct {
	step, seconds, value float64
	epoch                uint32
}

// curves has the part of a ledger that was read so far.
type curves struct {
	loss, testLoss, accuracy []sample
	next                     uint64 // first unread step
	startUnixNanos           int64
	used                     time.Time
}

func (c *curves) read(rows iter.Seq2[*api.LedgerRow, error]) error {
	for row, err := range rows {
		if err != nil {
			return err
		}
		c.next, c.startUnixNanos = row.Step+1, cmp.Or(c.startUnixNanos, row.UnixNanos)
		n := float64(row.Examples)
		s := sample{float64(len(c.loss)), float64(row.UnixNanos-c.startUnixNanos) / 1e9, row.LossSum / n, row.Epoch}
		if row.Evaluation {
			c.testLoss = append(c.testLoss, s)
			s.value = 100 * float64(row.Correct) / n
			c.accuracy = append(c.accuracy, s)
		} else {
			s.step++
			c.loss = append(c.loss, s)
		}
	}
	return nil
}

// means reduces samples to at most maxPoints finite points. Every sample counts.
func means(samples []sample, byTime bool) (points []picture.Point) {
	for group := range slices.Chunk(samples, len(samples)/maxPoints+1) {
		var x, y float64
		for _, s := range group {
			if y += s.value; byTime {
				x += s.seconds
			} else {
				x += s.step
			}
		}
		if n := float64(len(group)); !math.IsNaN(y) && !math.IsInf(y, 0) {
			points = append(points, picture.Point{X: x / n, Y: y / n})
		}
	}
	return points
}

type line struct{ Points, Best []picture.Point }

type chart struct {
	Title              string
	Lines              []line
	right, bottom, top float64
}

// charts returns the charts that have points.
func charts(jobs []*api.JobStatus, all []*curves, byTime bool) (list []chart) {
	for k, title := range []string{"Training loss", "Test loss", "Test accuracy, %"} {
		ch := chart{Title: title, right: 1, bottom: math.Inf(1), top: math.Inf(-1)}
		for i, c := range all {
			samples := [][]sample{c.loss, c.testLoss, c.accuracy}[k]
			l := line{Points: means(samples, byTime)}
			if best := c.best(jobs[i]); k > 0 && best >= 0 {
				l.Best = means(samples[best:best+1], byTime)
			}
			for _, p := range slices.Concat(l.Points, l.Best) {
				ch.right, ch.bottom, ch.top = max(ch.right, p.X), min(ch.bottom, p.Y), max(ch.top, p.Y)
			}
			ch.Lines = append(ch.Lines, l)
		}
		if ch.bottom <= ch.top {
			margin := max((ch.top-ch.bottom)/20, ch.top/200, 1e-6)
			ch.bottom, ch.top = ch.bottom-margin, ch.top+margin
			list = append(list, ch)
		}
	}
	return list
}

// best returns the index of the evaluation that the job keeps, else of the most accurate, or -1.
func (c *curves) best(j *api.JobStatus) int {
	best := -1
	for i, s := range c.accuracy {
		if s.epoch == j.GetBest().GetEpoch() {
			return i
		}
		if best < 0 || s.value > c.accuracy[best].value {
			best = i
		}
	}
	return best
}

// X and Y return coordinates in the view box of page.html.
func (c chart) X(x float64) string { return fmt.Sprintf("%.1f", 55+325*x/c.right) }

func (c chart) Y(y float64) string { return fmt.Sprintf("%.1f", 220-210*(y-c.bottom)/(c.top-c.bottom)) }

func (c chart) XTicks() []plot.Tick { return ticks(0, c.right) }
func (c chart) YTicks() []plot.Tick { return ticks(c.bottom, c.top) }

func ticks(low, high float64) []plot.Tick {
	return slices.DeleteFunc(plot.DefaultTicks{}.Ticks(low, high), plot.Tick.IsMinor)
}

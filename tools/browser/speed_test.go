package browser

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/target"
	"github.com/chromedp/chromedp"
)

// A period lasts from one of the server's updates to the next. A page connects at its start, gets
// an update, and leaves just before the next one. Connecting and catching up count as its cost.
const (
	period    = 2 * time.Second
	connected = period - 100*time.Millisecond
)

// pair has the starts of two neighbouring periods.
type pair struct{ with, without time.Time }

// plan returns pairs that begin soon, and their end. Their order alternates, which cancels drift.
func plan() (all []pair, end time.Time) {
	end = time.Now().Add(period / 2).Truncate(period).Add(period + 10*time.Millisecond)
	for i := range *pairs {
		p := pair{end, end.Add(period)}
		if i%2 == 1 {
			p = pair{p.without, p.with}
		}
		all, end = append(all, p), end.Add(2*period)
	}
	return all, end
}

func measureSpeed(c *cluster, b *tab, job, base string, views []string) {
	b.visit("about:blank")
	var windows []*tab
	for _, view := range views {
		w := b.newWindow()
		w.visit(base + view)
		w.until(`document.querySelector(".best, #maps") && !document.hidden`)
		w.shows("#state", "live")
		windows = append(windows, w)
	}
	each := func(script string) {
		for _, w := range windows {
			w.value(script)
		}
	}
	each("disconnect()")
	streams, browsers := withStreams(c.t, base, views), withWindows(windows)

	const steady = 6 * period
	each("connect()")
	time.Sleep(period)
	before := b.cpuSeconds()
	time.Sleep(steady)
	row("Browser's CPU with five windows", "%.1f %% of a core", 100*(b.cpuSeconds()-before)/steady.Seconds())

	c.run("job", "pause", job)
	done := progressOf(c, job)
	done.report("five pages on other computers", streams)
	done.report("five windows on the job's cores", browsers)
}

// newWindow opens a tab that no other one hides.
func (b *tab) newWindow() *tab {
	id, err := target.CreateTarget("about:blank").WithNewWindow(true).Do(b.whole())
	check(b.t, err)
	ctx, closeTab := chromedp.NewContext(b.ctx, chromedp.WithTargetID(id))
	b.t.Cleanup(closeTab)
	check(b.t, chromedp.Run(ctx))
	return &tab{b.t, ctx}
}

func (b *tab) cpuSeconds() (sum float64) {
	for _, p := range b.processes() {
		sum += p.CPUTime
	}
	return sum
}

// withWindows lets the pages keep the plan themselves, because remote control costs CPU too.
// A window that is behind gets every third update, so it takes part in every third pair.
func withWindows(windows []*tab) []pair {
	all, end := plan()
	for k, w := range windows {
		behind := w.value("behind") == "true"
		script := `var missed = 0;
			function visit(at, ms) {
				const begin = () => { connect(); stream.addEventListener("message", () => missed--, { once: true }) };
				missed++;
				setTimeout(begin, at - Date.now());
				setTimeout(disconnect, at + ms - Date.now());
			}`
		for i, p := range all {
			if behind && (i+k)%3 != 0 {
				continue
			}
			script += fmt.Sprintf("visit(%d, %d);", p.with.UnixMilli(), connected.Milliseconds())
		}
		w.do(chromedp.Evaluate(script, nil))
	}
	time.Sleep(time.Until(end))
	for _, w := range windows {
		w.want("document.hidden || missed", "0")
	}
	return all
}

// withStreams reads what browsers on other computers would.
func withStreams(t *testing.T, base string, views []string) []pair {
	all, end := plan()
	var readers sync.WaitGroup
	for _, view := range views {
		readers.Go(func() {
			for _, p := range all {
				time.Sleep(time.Until(p.with))
				if err := readStream(base+"events?view="+strings.Replace(view, "?", "&", 1), p.with.Add(connected)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	readers.Wait()
	time.Sleep(time.Until(end))
	return all
}

func readStream(url string, end time.Time) error {
	ctx, cancel := context.WithDeadline(context.Background(), end)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, "GET", url, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if n, _ := io.Copy(io.Discard, response.Body); n < 2000 { // the deadline ends it
		return fmt.Errorf("%s sent only %d bytes", url, n)
	}
	return nil
}

// progress has the end of each step of a job, and the work done until then. A step counts as the
// mean duration of its kind, so it does not matter into which period an evaluation falls.
type progress struct {
	ends []time.Time
	work []float64
}

func progressOf(c *cluster, job string) (p progress) {
	var evaluations []bool
	seconds, steps := map[bool]float64{}, map[bool]float64{}
	for line := range strings.Lines(c.run("job", "ledger", job, "-o", "json")) {
		var step struct {
			Evaluation      bool
			Time, Published time.Time
		}
		check(c.t, json.Unmarshal([]byte(line), &step))
		end := cmp.Or(step.Published, step.Time)
		if len(p.ends) > 0 {
			seconds[step.Evaluation] += end.Sub(p.ends[len(p.ends)-1]).Seconds()
			steps[step.Evaluation]++
		}
		p.ends, evaluations = append(p.ends, end), append(evaluations, step.Evaluation)
	}
	sum := 0.0
	for _, kind := range evaluations {
		sum += seconds[kind] / steps[kind]
		p.work = append(p.work, sum)
	}
	return p
}

func (p progress) at(t time.Time) float64 {
	i, _ := slices.BinarySearchFunc(p.ends, t, time.Time.Compare)
	i = min(max(i, 1), len(p.ends)-1)
	share := t.Sub(p.ends[i-1]).Seconds() / p.ends[i].Sub(p.ends[i-1]).Seconds()
	return p.work[i-1] + share*(p.work[i]-p.work[i-1])
}

func (p progress) in(start time.Time, from, to time.Duration) float64 {
	return p.at(start.Add(to)) - p.at(start.Add(from))
}

// dip returns the share of a period's work that its first quarter lacks, compared with the time
// just before and after. That is where an update falls. A machine's speed drifts less in so short
// a time, but the dip misses costs that come later.
func (p progress) dip(start time.Time) float64 {
	const quarter = period / 4
	around := p.in(start, -quarter/2, 0) + p.in(start, quarter, 3*quarter/2)
	return (1 - p.in(start, 0, quarter)/around) / 4
}

// report also gives the ratio of the sums, because a median hides a cost that falls into few periods.
func (p progress) report(pages string, all []pair) {
	var ratios, byDips []float64
	var with, without float64
	for _, starts := range all {
		a, b := p.in(starts.with, 0, period), p.in(starts.without, 0, period)
		ratios, with, without = append(ratios, a/b), with+a, without+b
		byDips = append(byDips, (1-p.dip(starts.with))/(1-p.dip(starts.without)))
	}
	row("Speed with "+pages+" ÷ with none", "%s; in sum %.3f", median(ratios), with/without)
	row("The same, from the dip at an update", "%s", median(byDips))
}

// median has the confidence interval of the sign test.
func median(ratios []float64) string {
	slices.Sort(ratios)
	n, k := len(ratios), 0 // k becomes the least number with P(Binomial(n, ½) ≤ k) > 2.5 %
	chance := math.Ldexp(1, -n)
	for tail := chance; tail <= 0.025; tail += chance {
		chance, k = chance*float64(n-k)/float64(k+1), k+1
	}
	return fmt.Sprintf("%.3f (median of %d pairs, 95 %% interval %.3f to %.3f)",
		(ratios[(n-1)/2]+ratios[n/2])/2, n, ratios[k-1], ratios[n-k])
}

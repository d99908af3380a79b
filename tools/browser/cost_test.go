package browser

import (
	"context"
	"flag"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/systeminfo"
	"github.com/chromedp/chromedp"
)

var (
	pairs     = flag.Int("pairs", 0, "pairs of periods with and without pages; 6 or more")
	longSteps = flag.Int("steps", 100_000, "least steps of the long job")
)

const longJob = `name: long
model: {layers: [{type: flatten}, {type: linear, out: 10}]}
data: digits
epochs: 100
batch: 2
micro_batches: 1
optimizer: {lr: 0.001}
`

// TestCost prints the table of docs/web.md. It needs a machine that does nothing else.
func TestCost(t *testing.T) {
	if *pairs < 6 {
		t.Skip("run make bench-page")
	}
	c := startCluster(t, []string{"a"})
	c.startWorker("--threads", fmt.Sprint(runtime.NumCPU()))
	tiny := tinyJob(t)
	for seed := range 49 {
		c.submit(tiny, "--set", fmt.Sprint("seed=", seed))
	}
	long := c.submit(longJob)
	for tick := time.Tick(time.Second); c.status(long).Step < *longSteps+1000; <-tick { // the last ones may not be committed
	}
	c.run("job", "cancel", long)

	base := "http://" + c.pages["a"] + "/"
	b := openBrowser(t, []string{base})
	row("Steps of the longest of 50 jobs", "%d", c.status(long).Step)
	b.measurePaint(base)
	b.measureMemory()

	running := c.submit("model: lenet-relu\ndata: digits\nepochs: 10000\noptimizer: {lr: 0.02}")
	own := "?job=" + running
	measureSpeed(c, b, running, base, []string{"network" + own, own + "&job=" + long, own, "jobs?x=time", "jobs?"})
}

func row(measure, format string, args ...any) {
	fmt.Printf("| %s | %s |\n", measure, fmt.Sprintf(format, args...))
}

// measurePaint loads the overview, which draws the job that ended last.
func (b *tab) measurePaint(url string) {
	b.do(chromedp.ActionFunc(func(ctx context.Context) error {
		_, err := page.AddScriptToEvaluateOnNewDocument(`(function look() {
			if (document.querySelector("polyline.run0")) window.drawnAt = performance.now();
			else requestAnimationFrame(look);
		})()`).Do(ctx)
		return err
	}))
	const painted = `performance.getEntriesByName("first-contentful-paint")[0]?.startTime`
	load := func() float64 {
		b.visit(url)
		b.until(painted + ` && window.drawnAt && document.querySelectorAll("#ended tbody tr").length == 50`)
		return b.number(painted)
	}
	b.visit("data:text/html,a browser that has started")
	row("First paint, cold", "%.0f ms; the long curve follows at %.0f ms", load(), b.number("drawnAt"))
	var warm []float64
	for range 9 {
		warm = append(warm, load())
	}
	slices.Sort(warm)
	row("First paint, warm", "%.0f ms (median of 9, %.0f to %.0f)", warm[4], warm[0], warm[8])
}

func (b *tab) number(expression string) (n float64) {
	b.t.Helper()
	b.do(chromedp.Evaluate(expression, &n))
	return n
}

// whole returns the context for commands to the browser instead of the tab.
func (b *tab) whole() context.Context {
	return cdp.WithExecutor(b.ctx, chromedp.FromContext(b.ctx).Browser)
}

func (b *tab) processes() []*systeminfo.ProcessInfo {
	all, err := systeminfo.GetProcessInfo().Do(b.whole())
	check(b.t, err)
	return all
}

func (b *tab) measureMemory() {
	var total, renderer int
	for _, p := range b.processes() {
		sums, _ := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", p.ID)) // it may have ended
		if found := regexp.MustCompile(`\nPss: +(\d+)`).FindSubmatch(sums); found != nil {
			kibibytes, err := strconv.Atoi(string(found[1]))
			check(b.t, err)
			if total += kibibytes; p.Type == "renderer" {
				renderer = max(renderer, kibibytes)
			}
		}
	}
	row("Browser's memory, as PSS", "%d MiB in the largest renderer, %d MiB in all", renderer>>10, total>>10)
}

// Package browser tests the page in Chromium, on a cluster of real processes. It is a module of its
// own, so that the product does not depend on chromedp. Run it with `make browser`.
package browser

import (
	"bufio"
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"
)

const coordinator = "../../bin/coordinator"

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T, c *exec.Cmd) *exec.Cmd {
	t.Helper()
	check(t, c.Start())
	t.Cleanup(func() { _, _ = c.Process.Kill(), c.Wait() })
	return c
}

func job(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command(coordinator, append([]string{"job"}, args...)...).Output()
	check(t, err)
	return strings.TrimSpace(string(out))
}

// cluster returns its coordinators by ID, and the link of its page.
func cluster(t *testing.T) (map[string]*exec.Cmd, string) {
	t.Setenv("CONVOY_ADDR", "127.0.1.11:7070,127.0.1.12:7070,127.0.1.13:7070")
	all := map[string]*exec.Cmd{}
	for _, id := range []string{"a", "b", "c"} {
		all[id] = start(t, exec.Command(coordinator, "serve", "--id", id, "--data", t.TempDir(), "--peers", "a=127.0.1.11,b=127.0.1.12,c=127.0.1.13"))
	}
	start(t, exec.Command("../../bin/worker", "--threads", "1", "--cache", t.TempDir(), "--nats", "nats://127.0.1.11:4222,nats://127.0.1.12:4222"))
	web := exec.Command(coordinator, "job", "web", "--timeout", "30s")
	stderr, err := web.StderrPipe()
	check(t, err)
	start(t, web)
	line, err := bufio.NewReader(stderr).ReadString('\n')
	check(t, err)
	_, link, _ := strings.Cut(strings.TrimSpace(line), "the page is at ")
	return all, link
}

func TestPage(t *testing.T) {
	coordinators, link := cluster(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	ctx, closeBrowser := chromedp.NewContext(ctx) // by default without background networking
	defer closeBrowser()
	chromedp.ListenTarget(ctx, func(event any) {
		if e, ok := event.(*network.EventRequestWillBeSent); ok && !strings.HasPrefix(e.Request.URL, link) && !strings.HasPrefix(e.Request.URL, "data:") {
			t.Errorf("request to %s", e.Request.URL)
		}
	})
	shows := func(text string) chromedp.Action {
		return chromedp.PollFunction(`text => document.querySelector("section").innerText.includes(text)`, nil, chromedp.WithPollingArgs(text))
	}

	id := job(t, "submit", "../../examples/lenet.yaml", "--set", "epochs=1")
	var leader string
	check(t, chromedp.Run(ctx, chromedp.Navigate(link+"?job="+id), chromedp.Evaluate(`document.body.innerText.match(/leader (\w)\n/)[1]`, &leader)))
	check(t, coordinators[leader].Process.Kill())
	const markup = "<img src=x>"
	job(t, "note", id, markup)
	var numbers string
	check(t, chromedp.Run(ctx, shows(markup), shows("finished"),
		chromedp.Evaluate(`[...document.querySelectorAll("dd")].map(d => d.innerText).join(" ")`, &numbers)))
	if list := strings.Join(strings.Fields(job(t, "list")), " "); !strings.Contains(list, fmt.Sprintf("%s finished %s ", id, numbers)) {
		t.Errorf("the page shows %q, job list %q", numbers, list)
	}

	var pictures int
	check(t, chromedp.Run(ctx, chromedp.Navigate(link+"network?job="+id), chromedp.Evaluate(`[...document.images].filter(i => i.naturalWidth).length`, &pictures)))
	if pictures != 3 {
		t.Errorf("%d pictures of the network, want 3", pictures)
	}
}

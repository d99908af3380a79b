package browser

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

func TestThePageOutlivesTheLeader(t *testing.T) {
	t.Parallel()
	keys := t.TempDir()
	key := func(name string) string { return "--tls=" + filepath.Join(keys, name) }
	command(t, "keys", "init", keys)
	command(t, "keys", "add", keys, "coordinator", "a", "b", "c")
	command(t, "keys", "add", keys, "worker", "lab")
	command(t, "keys", "add", keys, "user", "ada")
	c := startCluster(t, []string{"a", "b", "c"}, key("{id}"))
	c.startWorker(key("lab"))
	view := "?job=" + c.submit("model: lenet-relu\ndata: digits\nepochs: 1000\nsimulate_compute_ms: 100\n", key("ada"))
	var links []string // of a, b and c
	var state struct{ Leader string }
	eventually(t, func() error {
		c.read(&state, "cluster", "status", key("ada"))
		if links = strings.Fields(c.run("job", "web", "--link", key("ada"))); len(links) < 3 || state.Leader == "" {
			return fmt.Errorf("%d links, leader %q", len(links), state.Leader)
		}
		return nil
	})
	b := openBrowser(t, links)
	b.visit(links[strings.Index("abc", state.Leader)] + view)
	const step = `parseInt(document.querySelector("#summary .minor dd")?.textContent)`
	b.until(step + " > 0")

	check(t, c.coordinators[state.Leader].Process.Kill())
	b.until(fmt.Sprintf("location.host != %q && location.search == %q && %s >= 0", c.pages[state.Leader], view, step))
	b.until(step + " > 10 + " + b.value(step))
	if got, want := b.value("document.referrer"), "http://"+c.pages[state.Leader]+"/"; got != want {
		t.Errorf("referrer %q, want %q", got, want)
	}
	b.value(`document.querySelector("#pause").click()`) // the pass acts here too
	b.shows("h1", "paus")
}

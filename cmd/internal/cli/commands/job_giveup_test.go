package commands

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"convoy/cmd/internal/cli"
	"convoy/internal/test/skip"
	"convoy/keys"
	"convoy/test/clustertest"
)

// onOutput calls do once, when a command has printed some text.
type onOutput struct {
	mu      sync.Mutex
	printed bytes.Buffer
	text    string
	do      func()
}

func (o *onOutput) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.printed.Write(b); o.do != nil && strings.Contains(o.printed.String(), o.text) {
		o.do()
		o.do = nil
	}
	return len(b), nil
}

// TestGivingUpSaysHowToGetTheModel runs the commands that a waiting command prints.
func TestGivingUpSaysHowToGetTheModel(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c, dir := clustertest.Start(t, clustertest.Config{Replicas: 3, Keys: true}), t.TempDir()
	c.Authority.Key(keys.User, "ada")
	reach := []string{"--addr", c.Addresses(), "--tls", filepath.Join(c.Authority.Dir, "ada")}
	must(t, writeIDX(filepath.Join(dir, "set"), 40, 10))
	settings := "model: lenet-relu\nepochs: 1\ndata: {dir: " + filepath.Join(dir, "set") + "}\n"
	file, sweep, model := filepath.Join(dir, "job.yaml"), filepath.Join(dir, "sweep.yaml"), filepath.Join(dir, "my model.safetensors")
	must(t, os.WriteFile(file, []byte(settings), 0o644))
	must(t, os.WriteFile(sweep, []byte(settings+"sweep: {method: grid, parameters: {seed: [1, 2]}}\n"), 0o644))

	var advised [][]string
	giveUp := func(after string, cause func(interrupt func()), code int, args ...string) {
		t.Helper()
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		out := &onOutput{text: after, do: func() { cause(interrupt) }}
		var message bytes.Buffer
		got := cli.Exit("coordinator", &message, run(ctx, append(args, reach...), out, out))
		commands := regexp.MustCompile("`[^`]*coordinator ([^`]*)`").FindAllStringSubmatch(message.String(), -1)
		if got != code || len(commands) != 2 || !strings.Contains(message.String(), " continues; ") {
			t.Fatalf("%q: exit code %d, %s", args, got, &message)
		}
		for _, line := range commands {
			words := shellWord.FindAllString(line[1], -1)
			for i := range words {
				words[i] = strings.Trim(words[i], `"'`)
			}
			if words[1] == "model" && !strings.Contains(line[1], "--out") { // not into the working directory
				words = append(words, "--out", filepath.Join(t.TempDir(), "model.safetensors"))
			}
			advised = append(advised, words)
		}
	}
	ctrlC := func(interrupt func()) { interrupt() }
	giveUp("\njob ", ctrlC, 130, "job", "submit", file, "--set", "name=first", "--watch")
	giveUp("\n", ctrlC, 130, "job", "logs", "first", "--follow")
	giveUp("trials by", ctrlC, 130, "job", "sweep", sweep, "--watch")
	giveUp("\njob ", func(func()) {
		for _, m := range c.Members {
			c.Kill(m.ID)
		}
	}, 3, "job", "submit", file, "--out", model, "--timeout", "5s")
	for _, m := range c.Members {
		c.Restart(m.ID)
	}
	c.Leader()
	c.AddWorker()
	for _, args := range advised {
		command(t, args...)
	}
	_, err := os.Stat(model)
	must(t, err)
}

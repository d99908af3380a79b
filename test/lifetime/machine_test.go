//go:build long

package lifetime

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/internal/test/testenv"
)

// limit is for each wait. A machine may be too busy to keep a leader for a while.
const limit = 2 * testenv.PatienceLimit

// site has the machines of one sequence, and the record that a failure prints.
type site struct {
	t             *testing.T
	programs, dir string
	machines      []*machine
	record        []string
}

func newSite(t *testing.T, programs string) *site {
	s := &site{t: t, programs: programs, dir: t.TempDir()}
	t.Cleanup(func() {
		for _, m := range s.machines {
			m.kill()
		}
		if t.Failed() {
			t.Log(s.report())
		}
	})
	return s
}

func (s *site) note(format string, args ...any) {
	s.record = append(s.record, time.Now().UTC().Format("15:04:05.000 ")+fmt.Sprintf(format, args...))
}

func (s *site) report() string {
	text := "what happened:\n" + strings.Join(s.record, "\n")
	for _, m := range s.machines {
		if log := m.read(0); log != "" {
			text += fmt.Sprintf("\n\nthe end of the log of %s:\n%s", m.name, lastLines(log, 25))
		}
	}
	return text
}

func lastLines(text string, n int) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// await repeats look until it returns nil. It looks less often as time passes, to spare a busy machine.
func (s *site) await(what string, look func() error) {
	s.t.Helper()
	end := time.Now().Add(limit)
	for pause := 100 * time.Millisecond; ; pause = min(pause*5/4, time.Second) {
		err := look()
		if err == nil {
			return
		} else if time.Now().After(end) {
			s.t.Fatalf("waited %v for %s: %v", limit, what, err)
		}
		time.Sleep(pause)
	}
}

// line is a command with its arguments.
type line []string

// parse splits a printed command. The paths and addresses of this test have no spaces.
func parse(text string) line {
	return strings.Fields(strings.NewReplacer("'", "", `"`, "").Replace(text))
}

// with returns the line with a flag's value replaced or added.
func (l line) with(flag, value string) line { return append(l.without(flag), flag, value) }

// without returns the line without a flag and its value.
func (l line) without(flag string) line {
	if i := slices.Index(l, flag); i >= 0 {
		return slices.Concat(l[:i], l[i+2:])
	}
	return slices.Clone(l)
}

// value returns a flag's value, or "".
func (l line) value(flag string) string {
	if i := slices.Index(l, flag); i >= 0 {
		return l[i+1]
	}
	return ""
}

// filled returns the line with a value in place of a placeholder.
func (l line) filled(placeholder, value string) line {
	return parse(strings.ReplaceAll(strings.Join(l, " "), placeholder, value))
}

var backquoted = regexp.MustCompile("`((?:coordinator|worker) [^`]+)`")

// advised returns the commands in backquotes that begin with a prefix.
func advised(text, prefix string) (all []line) {
	for _, match := range backquoted.FindAllStringSubmatch(strings.Join(strings.Fields(text), " "), -1) {
		if strings.HasPrefix(match[1], prefix) {
			all = append(all, parse(match[1]))
		}
	}
	return all
}

// advice returns the first such command, which the text must have.
func (s *site) advice(text, prefix string) line {
	s.t.Helper()
	all := advised(text, prefix)
	if all == nil {
		s.t.Fatalf("no advice to run `%s …` in:\n%s", prefix, text)
	}
	return all[0]
}

// machine is a computer with a home folder, one user, and at most one server.
type machine struct {
	*site
	name, user, home string
	env              []string // more variables

	server  *exec.Cmd // nil unless it is meant to run
	ended   chan struct{}
	started int // the length of the log at the server's start
}

func (s *site) machine(name, user string) *machine {
	m := &machine{site: s, name: fmt.Sprint(name, len(s.machines)), user: user}
	m.home = filepath.Join(s.dir, m.name)
	s.must(os.Mkdir(m.home, 0o700))
	s.machines = append(s.machines, m)
	return m
}

func (m *machine) path(names ...string) string {
	return filepath.Join(append([]string{m.home}, names...)...)
}

func (m *machine) command(ctx context.Context, l line) *exec.Cmd {
	c := exec.CommandContext(ctx, filepath.Join(m.programs, l[0]), l[1:]...)
	c.Dir = m.home
	c.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "CONVOY_") })
	c.Env = append(c.Env, "CONVOY_CONFIG="+m.path("config"), "CONVOY_CACHE="+m.path("cache"), "CONVOY_USER="+m.user,
		"CONVOY_USER_CACHE=off", "CONVOY_HTTP=off", "CONVOY_MIN_FREE=1MB", "COLUMNS=10000", "GOMAXPROCS=1")
	c.Env = append(c.Env, m.env...)
	return c
}

// result is what a command has printed.
type result struct {
	code         int
	stdout, text string // text has stderr too
}

// try runs a command to its end.
func (m *machine) try(l ...string) result {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), limit)
	defer cancel()
	var stdout, stderr bytes.Buffer
	c := m.command(ctx, l)
	c.Stdout, c.Stderr = &stdout, &stderr
	err := c.Run()
	r := result{c.ProcessState.ExitCode(), stdout.String(), stdout.String() + stderr.String()}
	m.note("%s$ %s", m.name, strings.Join(l, " "))
	if r.code < 0 {
		m.t.Fatalf("%s did not end by itself: %v\n%s", l, err, r.text)
	} else if r.code != 0 {
		m.note("  exit code %d: %s", r.code, lastLines(r.text, 1))
	}
	return r
}

// unanswered matches the errors of a command that an election or a busy machine may cause.
var unanswered = regexp.MustCompile(`no coordinator (of this key's cluster |has )?answered( within| the token)`)

// ask is try, and repeats a command that got no answer in time.
func (m *machine) ask(l ...string) (r result) {
	m.t.Helper()
	m.await("an answer to "+strings.Join(l, " "), func() error {
		if r = m.try(l...); r.code != 0 && unanswered.MatchString(r.text) {
			return fmt.Errorf("%s", r.text)
		}
		return nil
	})
	return r
}

// run is ask for a command that must succeed.
func (m *machine) run(l ...string) result {
	m.t.Helper()
	r := m.ask(l...)
	if r.code != 0 {
		m.t.Fatalf("%s$ %s: exit code %d\n%s", m.name, strings.Join(l, " "), r.code, r.text)
	}
	return r
}

// decode runs a command with -o json.
func decode[T any](m *machine, l ...string) (value T) {
	m.t.Helper()
	m.must(json.Unmarshal([]byte(m.run(line(l).with("-o", "json")...).stdout), &value))
	return value
}

// start starts the machine's server.
func (m *machine) start(l line) {
	m.t.Helper()
	m.kill()
	m.note("%s$ %s &", m.name, strings.Join(l, " "))
	log, err := os.OpenFile(m.path("log"), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	m.must(err)
	_, err = fmt.Fprintln(log, "$", strings.Join(l, " "))
	m.must(err)
	server, ended := m.command(context.Background(), l), make(chan struct{})
	server.Stdout, server.Stderr, m.started = log, log, len(m.read(0))
	m.must(server.Start())
	m.server, m.ended = server, ended
	go func() {
		_ = server.Wait() // ProcessState has the result
		close(ended)
	}()
	m.must(log.Close())
}

// kill ends the server as a power cut does.
func (m *machine) kill() {
	if m.server == nil {
		return
	}
	m.note("%s is switched off", m.name)
	_ = m.server.Process.Kill() // it may have ended
	<-m.ended
	m.server = nil
}

// exited reports whether the server has ended by itself.
func (m *machine) exited() bool {
	select {
	case <-m.ended:
		return m.server != nil
	default:
		return false
	}
}

// awaitExit returns what a server has printed before it ended by itself.
func (m *machine) awaitExit() string {
	m.t.Helper()
	m.await(m.name+" to stop", func() error { return unless(m.exited(), "it runs") })
	return m.printed()
}

func (m *machine) read(from int) string {
	log, _ := os.ReadFile(m.path("log")) // a machine without a server has none
	return string(log[from:])
}

// printed returns the server's output since its start.
func (m *machine) printed() string { return m.read(m.started) }

// unless returns an error unless a condition holds.
func unless(holds bool, format string, args ...any) error {
	if holds {
		return nil
	}
	return fmt.Errorf(format, args...)
}

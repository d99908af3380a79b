//go:build long

package projects

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"convoy/internal/evaluate/cautions"
)

func (p *project) command(line string) *exec.Cmd {
	cmd := exec.CommandContext(p.t.Context(), "sh", "-c", "exec "+line)
	cmd.Dir = p.dir
	cmd.Env = append(os.Environ(), "PATH="+p.programs+string(filepath.ListSeparator)+os.Getenv("PATH"), "GOMAXPROCS=1", "COLUMNS=", "CONVOY_USER_CACHE=off")
	return cmd
}

// try runs a command line, and returns what it prints.
func (p *project) try(line string) (out, notes string, err error) {
	cmd := p.command(line)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err = cmd.Run()
	p.t.Logf("$ %s", line)
	return stdout.String(), stderr.String(), err
}

func (p *project) run(line string) string {
	p.t.Helper()
	out, notes, err := p.try(line)
	if err != nil {
		p.t.Fatalf("%v\n%s%s", err, notes, out)
	}
	return out
}

func (p *project) readJSON(into any, line string) {
	p.must(json.Unmarshal([]byte(p.run(line+" -o json")), into))
}

// predict returns a model's answer for each file of a folder.
func (p *project) predict(model string, f *folder) map[string]string {
	answers := map[string]string{}
	for line := range strings.Lines(p.run("coordinator model predict " + model + " " + f.dir + " --as-is -o jsonl")) {
		var answer struct {
			Image       string
			Predictions []struct{ Name string }
		}
		p.must(json.Unmarshal([]byte(line), &answer))
		answers[strings.TrimPrefix(answer.Image, f.dir+"/")] = answer.Predictions[0].Name
	}
	return answers
}

// advice matches a command between backticks, or on a line of its own.
var advice = regexp.MustCompile("(?m)`(coordinator [^`]+)`|^ +(coordinator .+)$")

// follow runs each command that a text about a run advises, unless the project has tried its kind.
func (p *project) follow(text, run string) {
	blanks := strings.NewReplacer("IMAGE", "'"+path.Join(p.set.dir, sortedKeys(p.set.photos)[0])+"'", "FOLDER", p.fresh.dir, "RUN", run)
	for _, found := range advice.FindAllStringSubmatch(text, -1) {
		line := blanks.Replace(found[1] + found[2])
		kind := runNames.ReplaceAllString(line, "")
		if p.followed[kind] {
			continue
		}
		p.followed[kind] = true
		if strings.Contains(line, " job web ") {
			p.serve(line)
			continue
		}
		out, notes, err := p.try(line)
		if exit, is := errors.AsType[*exec.ExitError](err); is && exit.ExitCode() == 1 && strings.Contains(line, " data check ") {
			continue // it has found something
		} else if err != nil {
			p.t.Errorf("the advised command fails: %v\n%s%s", err, notes, out)
		}
	}
}

var runNames = regexp.MustCompile(`run[0-9]+`)

// serve runs a server until it has printed its address.
func (p *project) serve(line string) {
	p.t.Logf("$ %s", line)
	cmd := p.command(line + " 2>&1")
	out, err := cmd.StdoutPipe()
	p.must(errors.Join(err, cmd.Start()))
	serves := false
	for lines := bufio.NewScanner(out); !serves && lines.Scan(); {
		serves = strings.Contains(lines.Text(), "http://")
	}
	_ = cmd.Process.Signal(syscall.SIGTERM) // it may have ended
	if err := cmd.Wait(); !serves {
		p.t.Errorf("the advised server does not start: %v", err)
	}
}

// wantCautions checks the kinds in want, and follows the advice of all cautions.
func (p *project) wantCautions(run string, got []cautions.Caution, want map[string]bool) {
	p.t.Helper()
	for _, kind := range sortedKeys(want) {
		has := slices.ContainsFunc(got, func(c cautions.Caution) bool { return c.Kind == kind })
		if has != want[kind] {
			p.t.Errorf("%s has the caution %s: %v, want %v: %s", run, kind, has, want[kind], cautions.Remarks("", got))
		}
		p.tally.count(kind, has)
	}
	for _, c := range got {
		p.follow(c.Text, run)
	}
}

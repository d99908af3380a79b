package commands

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestDecisionsOnTheCommandLine pauses, resumes, updates and cancels a job as a user does.
func TestDecisionsOnTheCommandLine(t *testing.T) {
	t.Parallel()
	address, _ := served(t)
	file := filepath.Join(t.TempDir(), "job.yaml")
	if err := os.WriteFile(file, []byte("name: mine\nmodel: lenet-relu\ndata: digits\nepochs: 1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	type line struct{ args, want string }
	say := func(want *regexp.Regexp, args ...string) string {
		t.Helper()
		var stdout, stderr bytes.Buffer
		err := run(t.Context(), append(args, "--addr", address), &stdout, &stderr)
		said := stdout.String()
		if err != nil {
			said = err.Error()
		}
		if !want.MatchString(said) {
			t.Errorf("%s says %q, want %s", strings.Join(args, " "), said, want)
		}
		return said
	}
	var submitted struct{ Job string }
	if err := json.Unmarshal([]byte(say(regexp.MustCompile(`"job"`), "job", "submit", file, "-o", "json")), &submitted); err != nil {
		t.Fatal(err)
	}
	id := submitted.Job
	for _, l := range []line{
		{"pause ID", `^job ID is paused at step 0 of \d+\n$`},
		{"pause ID", `^job ID is paused at step 0 of \d+\n$`},
		{"status ID", "(?s)phase +paused.*`coordinator job resume ID` lets it go on"},
		{"pause ID -o json", `(?s)"phase": "paused",.*"step": 0`},
		{"resume ID", `^job ID is (queued|running) at step 0 of \d+`},
		{"resume ID -o json", `"phase": "(queued|running)"`},
		{"update mine --set priority=5 --set workers.max=2", `^job ID has priority 5 and workers.max 2\n$`},
		{"status ID", `priority +5\nworkers.max +2\n`},
		{"list --where priority>4 --where workers.max=2 -o json", `(?s)"priority": 5,\s+"workers_max": 2,`},
		{"update ID --set priority=0 --set workers.max=0", `^job ID has priority 0 and workers.max 0 \(no limit\)\n$`},
		{"cancel --where priority=0 --dry-run", `^JOB +PHASE +STEP +OWNER\nID +\w+ +0.*\nwould cancel 1 job\n$`},
		{"cancel --where priority=0", `^nothing is cancelled without confirmation: add --yes$`},
		{"cancel --where priority=5", `^nothing to cancel\n$`},
		{"cancel --where priority=0 --yes", `\nID +cancelled .*\ncancelled 1 job\n$`},
		{"cancel --where priority=0 -o json", `(?s)"jobs": \[\],\s+"ended_jobs": \[\s*"ID"`},
		{"cancel ID", `^job ID is cancelled at step 0 of \d+\n$`},
		{"update ID --set priority=1", `^job ID has ended and cannot be updated: submit it again`},
		{"pause ID", `^job ID has ended and cannot be paused: submit it again to train once more$`},
		{"resume ID", `^job ID has ended and cannot be resumed: submit it again to train once more$`},
		{"tag mine b,a", `^job +ID\ntags +a,b\n$`},
		{"note mi why", `tags +a,b\nnotes +why\n$`},
		{"status ID", `(?s)workers +-\n.*priority +0\ntags +a,b\nnotes +why\n`},
		{"list --tag a --where epochs=1", `epochs +tags\nID +cancelled .* 1 +a,b\n$`},
		{"list --tag c -o json", `^\[\]\n$`},
		{"compare mine", `^job +ID\nphase +cancelled\n`},
		{"model ID --best", `^job ID has no best checkpoint: .* has not ended an epoch`},
		{"pause nobody", `^there is no job "nobody": there are ID$`},
		{"pause", `^0 arguments: want one, a job's .* or the job's name`},
	} {
		named := func(s string) string { return strings.ReplaceAll(s, "ID", id) }
		say(regexp.MustCompile(named(l.want)), append([]string{"job"}, strings.Fields(named(l.args))...)...)
	}
}

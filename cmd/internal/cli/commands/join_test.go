package commands

import (
	"bytes"
	"context"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/commands/clustercmd"
	"convoy/cmd/internal/cli/commands/workercmd"
	"convoy/internal/cluster/admission"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/keys"
)

// running is a command of either program that runs beside a test.
type running struct {
	t       *testing.T
	cancel  context.CancelFunc
	ended   chan struct{}
	err     error
	mu      sync.Mutex
	output  bytes.Buffer // stdout and stderr
	written chan struct{}
}

func (r *running) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	select {
	case r.written <- struct{}{}:
	default:
	}
	return r.output.Write(b)
}

func either(ctx context.Context, line string, stdout, stderr io.Writer) error {
	words := strings.Fields(line)
	if words[0] == "worker" {
		return cli.Execute(ctx, workercmd.Command(), append(words[1:], "--threads", "1", "--cache", "cache"), stdout, stderr)
	}
	return run(ctx, words[1:], stdout, stderr)
}

func runBeside(t *testing.T, line string) *running {
	return start(t, func(ctx context.Context, r *running) error { return either(ctx, line, r, r) })
}

func start(t *testing.T, command func(context.Context, *running) error) *running {
	ctx, cancel := context.WithCancel(t.Context())
	r := &running{t: t, cancel: cancel, ended: make(chan struct{}), written: make(chan struct{}, 1)}
	go func() {
		defer close(r.ended)
		r.err = command(ctx, r)
	}()
	t.Cleanup(r.stop)
	return r
}

func (r *running) stop() {
	r.cancel()
	<-r.ended
}

// wait stops the command if it does not end by itself.
func (r *running) wait() {
	for {
		select {
		case <-r.written:
		case <-r.ended:
			return
		case <-time.After(testenv.PatienceLimit):
			r.stop()
		}
	}
}

// prints waits for a match, and returns it.
func (r *running) prints(pattern string) string {
	r.t.Helper()
	for over := false; ; {
		r.mu.Lock()
		text := r.output.String()
		r.mu.Unlock()
		if found := regexp.MustCompile(pattern).FindString(text); found != "" {
			return found
		} else if over {
			r.t.Fatalf("no %q in:\n%s%v", pattern, text, r.err)
		}
		select {
		case <-r.written:
		case <-r.ended:
			over = true
		case <-time.After(testenv.PatienceLimit):
			r.stop()
		}
	}
}

func joinsNothingYet(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv(keys.ConfigVariable, "config")
	t.Setenv(client.AddressVariable, "")
	t.Setenv(keys.Variable, "")
	must(t, writeIDX("bars", 40, 20))
	must(t, os.WriteFile("job.yaml", []byte(tourJob), 0o644))
}

func typed(t *testing.T, line string) string {
	t.Helper()
	return command(t, strings.Fields(line)...)
}

func refused(t *testing.T, line, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testenv.PatienceLimit)
	defer cancel()
	var out bytes.Buffer
	code := cli.Exit("program", &out, either(ctx, line, &out, &out))
	if said := strings.Join(strings.Fields(out.String()), " "); code == 0 || !strings.Contains(said, want) || secrets.MatchString(said) {
		t.Errorf("exit code %d, want a refusal with %q and no secret: %s", code, want, said)
	}
}

// diagnosis returns what doctor says once it finds no problem.
func diagnosis(t *testing.T, flags string) string {
	t.Helper()
	for end := time.Now().Add(testenv.PatienceLimit); ; time.Sleep(100 * time.Millisecond) {
		code, stdout, stderr := ran(t, strings.Fields("doctor "+flags)...)
		if code == 0 {
			return stdout
		} else if time.Now().After(end) {
			t.Fatalf("doctor %s: exit code %d\n%s%s", flags, code, stdout, stderr)
		}
	}
}

var secrets = regexp.MustCompile(`cv1-[a-z2-7]{8}-[a-z2-7]{20}`)

func TestAClusterFromTokens(t *testing.T) {
	skip.Long(t)
	joinsNothingYet(t)
	first, second := testenv.ReserveAddress(t), testenv.ReserveAddress(t)
	founder := runBeside(t, "coordinator serve --init --store a --id a --http off --listen "+first)
	typed(t, strings.TrimPrefix(founder.prints(`coordinator login .*`), "coordinator"))
	joins := founder.prints(`coordinator serve --join .*`) + " --store b --http off --worker --threads 1 --listen " + second
	other := runBeside(t, joins)
	helper := runBeside(t, founder.prints(`worker --join .*`)+" --id upstairs")
	want := decode[runs.Result](t, typed(t, "train --job job.yaml --no-progress -o json")).Digest
	trains := func() {
		t.Helper()
		got := decode[runs.StatusJSON](t, typed(t, "job submit job.yaml --set workers.min=2 --watch --timeout 2m -o json"))
		if got.Digest != want || want == "" {
			t.Errorf("digest %s, want %s", got.Digest, want)
		}
	}
	trains()
	if status := typed(t, "cluster status"); !strings.Contains(status, "-upstairs ") {
		t.Errorf("no worker has the name from --id:\n%s", status)
	}
	for _, flags := range []string{"", "--store b --min-free 1MB", "--role worker", "--role worker --join " + first, "--tls a/key --addr " + second} {
		if said := diagnosis(t, flags); !strings.Contains(said, "gRPC of a") || strings.Contains(said, "NATS") || strings.Contains(said, "Raft") {
			t.Errorf("doctor %s: want a check of each coordinator's one port:\n%s", flags, said)
		}
	}

	helper.stop()
	other.stop()
	founder.stop()
	again := runBeside(t, "coordinator serve --init --store a --http off")
	runBeside(t, joins)
	runBeside(t, "worker --join "+first)
	trains()
	again.mu.Lock()
	defer again.mu.Unlock()
	tokens := decode[[]clustercmd.TokenJSON](t, typed(t, "token list -o json"))
	if len(tokens) != 4 || len(tokens[0].Joined) != 1 || len(tokens[1].Joined) != 1 || tokens[2].State != "used up" || again.output.Len() > 0 {
		t.Errorf("restarts have used or printed tokens: %+v\n%s", tokens, &again.output)
	}

	typed(t, "cluster backup backup.tar")
	must(t, filepath.WalkDir(".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return nil // the cluster removes files meanwhile
		}
		text, _ := os.ReadFile(path)
		if secrets.Match(text) || path == "backup.tar" && bytes.Contains(text, []byte("PRIVATE KEY")) {
			t.Errorf("%s has a secret", path)
		}
		return nil
	}))
}

func TestRefusedTokens(t *testing.T) {
	skip.Long(t)
	joinsNothingYet(t)
	address := testenv.ReserveAddress(t)
	typed(t, "keys init keys")
	create := func(flags string) clustercmd.CreatedTokenJSON {
		return decode[clustercmd.CreatedTokenJSON](t, typed(t, "token create -o json --advertise "+address+" "+flags))
	}
	early, expiring := create("--authority keys --role admin --uses 1"), create("--authority keys --valid 1s")
	runBeside(t, "coordinator serve --init --authority keys --store a --http off --listen "+address)
	t.Setenv("CONVOY_TOKEN", early.Token)
	typed(t, "login "+address+" --name ada --timeout 2m")
	t.Setenv("CONVOY_TOKEN", "")

	revoked, unlisted, good, user := create(""), create("--authority keys"), create(""), create("--role user")
	typed(t, "token revoke "+revoked.ID+" "+unlisted.Token)
	forged, err := admission.ParseToken(good.Token)
	must(t, err)
	forged.Role = keys.Admin
	typed(t, "keys init other")
	foreign := create("--authority other")
	must(t, os.WriteFile("token", []byte("\ufeff"+user.Token+"\r\n"), 0o600))
	time.Sleep(time.Until(expiring.Expires))

	t.Setenv(keys.ConfigVariable, "second")
	login := "coordinator login " + address + " --timeout 2m --token"
	for line, want := range map[string]string{
		revoked.Command:                           "is revoked",
		unlisted.Command:                          "is revoked",
		expiring.Command:                          "expired at",
		early.Command:                             "is used up",
		foreign.Command:                           "another cluster",
		good.Command[:len(good.Command)-3]:        "incomplete or mistyped",
		login + " " + forged.TextWithSecret():     "is wrong",
		login + " " + good.Token:                  "for the role worker",
		login + "-file token --name ada":          "the name ada is taken",
		"worker --join " + address:                "add --token",
		"worker --token " + good.Token:            "without --join",
		"coordinator serve --init --tls keys/any": "does not apply",

		"coordinator serve --store b --join " + address + " --token " + good.Token: "for the role worker",
	} {
		refused(t, line, want)
	}

	typed(t, "login "+address+" --timeout 2m --token-file token --name bob")
	refused(t, "coordinator token list", "may not call")
	refused(t, "coordinator job list --addr "+testenv.ReserveAddress(t), "refused") // the flag wins
	typed(t, "cluster evict bob --tls a/key")
	refused(t, "coordinator job list", "refuses this key")
	typed(t, "login "+address+" --timeout 2m --token-file token --name bob")
	typed(t, "job list")
	typed(t, "logout")
	refused(t, "coordinator job list --addr "+address, "coordinator login")
}

// TestShare needs the other machine for its first step, before and after a resume.
func TestShare(t *testing.T) {
	skip.Long(t)
	joinsNothingYet(t)
	want := decode[runs.Result](t, typed(t, "train --job job.yaml --no-progress -o json")).Digest
	share := " --share --listen " + testenv.ReserveAddress(t)
	first := runBeside(t, "coordinator train --job job.yaml --set workers.min=3 --out shared"+share)
	runBeside(t, first.prints(`worker --join .*`))
	first.prints(`worker \S+ has joined with 1 thread`)
	first.stop()
	resumed := runBeside(t, "coordinator train --resume shared --workers 2"+share) // the worker returns by itself
	resumed.prints(`digest +` + want)
	<-resumed.ended

	must(t, os.WriteFile("sweep.yaml", []byte(tourSweep+"workers: {min: 2}\n"), 0o644))
	sweep := runBeside(t, "coordinator train --sweep sweep.yaml --workers 1 --share --listen "+testenv.ReserveAddress(t))
	runBeside(t, sweep.prints(`worker --join .*`))
	select {
	case <-sweep.ended:
		must(t, sweep.err)
	case <-time.After(testenv.PatienceLimit):
		t.Error("the sweep does not end")
	}
	refused(t, "coordinator train --listen :7070", "need --share")
}

package commands

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/cmd/internal/cli/outfile"
	"convoy/internal/test/skip"
)

// container changes to a folder that is mounted as Compose's /work is. It returns the folder above,
// in which only `work` and `other disk` are mounted, and a function that runs a command there.
func container(t *testing.T) (top string, client func(args ...string) (code int, stderr string)) {
	top, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err)
	table := "1 0 0:50 / / rw - overlay overlay rw\n"
	for _, name := range []string{"work", "other disk"} {
		must(t, os.Mkdir(filepath.Join(top, name), 0o755))
		table += fmt.Sprintf("2 1 8:1 /home/ada %s rw - ext4 /dev/sda1 rw\n", strings.ReplaceAll(filepath.Join(top, name), " ", `\040`))
	}
	t.Chdir(filepath.Join(top, "work"))
	must(t, os.WriteFile("mountinfo", []byte(table), 0o644))
	return top, func(args ...string) (int, string) {
		t.Setenv(outfile.MountsVariable, "mountinfo")
		code, _, stderr := ran(t, args...)
		return code, strings.Join(strings.Fields(stderr), " ")
	}
}

// writers has a command line for each flag or argument that names an output. @ stands for its folder.
var writers = map[string]string{
	"bench cores --plot":            "--plot @/a.png",
	"bench scaling --plot":          "--plot @/a.png",
	"bench scaling --runs":          "--runs @ --to-accuracy 0.9 job.yaml",
	"bench step --cpu-profile":      "--cpu-profile @/a",
	"cluster backup FILE":           "@/a.tar",
	"cluster restore --store":       "--store @ job.yaml",
	"cluster up --store":            "--store @",
	"data fetch --out":              "--out @ mnist",
	"data import --out":             "--out @ bars",
	"data sample --out":             "--out @/a.png bars",
	"job compare --out":             "--out @/a.png run run",
	"job model --out":               "--out @/a.safetensors run",
	"job plot --out":                "--out @/a.png run",
	"job report --out":              "--out @/a.html run",
	"job submit --image-list":       "--image-list @/a.csv job.yaml",
	"job submit --out":              "--out @/a.safetensors job.yaml",
	"job submit --tensorboard":      "--tensorboard @ --watch job.yaml",
	"job sweep --tensorboard":       "--tensorboard @ --watch job.yaml",
	"job sweep watch --tensorboard": "--tensorboard @ run",
	"job watch --tensorboard":       "--tensorboard @ run",
	"keys init --key":               "--key admin:ada=@ keys",
	"keys init DIR":                 "@",
	"model calibrate --out":         "--out @/a.safetensors run",
	"model compare --picture":       "--picture @/a.png --data bars run run",
	"model embed --out":             "--out @/a.npy run bars",
	"model eval --confusion":        "--confusion @/a.png run",
	"model eval --mistakes-picture": "--mistakes-picture @/a.png --mistakes 1 run",
	"model eval --plot":             "--plot @/a.png run",
	"model eval --roc":              "--roc @/a.png run",
	"model explain --out":           "--out @/a.png run a.png",
	"model export --out":            "--out @/a.onnx run",
	"model features --out":          "--out @/a.png --layer conv1 run a.png",
	"model predict --out":           "--out @/a.csv run bars",
	"model predict --sort-into":     "--sort-into @ run bars",
	"serve --store":                 "--store @",
	"train --out":                   "--out @",
	"train --tensorboard":           "--tensorboard @",
}

// noOutputs has the flags and arguments that speak of files, but create none outside a path that exists.
var noOutputs = []string{
	"--augment", "--authority", "--class-names", "--data", "--data-dir", "--data-place", "--encoding", "--exclude", "--file-column",
	"--corrections", "--format", "--group-pattern", "--http-cert", "--http-key", "--job", "--label-pattern", "--target-column", "--labels", "--resume", "--sweep",
	"--teacher", "--test-from", "--test-split", "--tls", "--token-file", "--train-from", "--unlabelled-data", "--val-from", "--webhook-secret-file", "--weights",
	"--weights-key", "--worker-bin", "RUN|JOB|FILE",
	"bench cores [FOLDER]", "bench scaling [FOLDER]",
	"cluster recover --store", "cluster restore FILE", "data import --name", "data import --resize", "data verify DIR", "doctor --store",
	"job submit [FOLDER|FILE]", "job sweep FILE", "job sweep [FOLDER]", "keys add DIR", "keys list DIR", "keys revoke DIR", "token enable DIR", "train [FOLDER]",
}

// A new flag or argument that names a path must join one of the two lists above.
func TestEachPathIsAnInputOrACheckedOutput(t *testing.T) {
	aboutPath := regexp.MustCompile(`(?i)\b(file|folder|dir|directory|path|write|save)s?\b`)
	unseen := map[string]bool{}
	for _, name := range noOutputs {
		unseen[name] = true
	}
	classify := func(c *cobra.Command, word, about string) {
		name := commandName(c) + " " + word
		delete(unseen, name)
		delete(unseen, word)
		if aboutPath.MatchString(about) && writers[name] == "" && !slices.Contains(noOutputs, name) && !slices.Contains(noOutputs, word) {
			t.Errorf("%s: if it is an output, pass it to outfile.Claim or outfile.CheckKept and add it to writers; otherwise add it to noOutputs", name)
		}
	}
	eachCommand(root(), func(c *cobra.Command) {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden && typeOf(f) == "text" {
				classify(c, "--"+f.Name, f.Name+" "+f.Value.Type()+" "+f.Usage)
			}
		})
		arguments, _, _ := strings.Cut(c.Use, " --")
		for _, word := range strings.Fields(arguments)[1:] {
			classify(c, word, word)
		}
	})
	for name := range unseen {
		t.Errorf("no command has %s", name)
	}
}

func TestAContainerRefusesOutputsThatTheHostWouldNotGet(t *testing.T) {
	skip.Long(t)
	top, client := container(t)
	must(t, writeIDX("bars", 20, 10))
	must(t, os.WriteFile("job.yaml", []byte("model: lenet\ndata: {name: bars, dir: bars}\nbatch: 10\nmicro_batches: 1\nepochs: 1\n"), 0o644))
	if code, stderr := client("train", "--job", "job.yaml", "--out", "run"); code != 0 {
		t.Fatal(stderr)
	}
	must(t, os.Symlink(filepath.Join(top, "lost"), "runs"))
	must(t, os.Symlink("run/jobs", "deep"))
	refused := func(line string) {
		t.Helper()
		if code, stderr := client(strings.Fields(line)...); code != 2 || !strings.Contains(stderr, "would be deleted with the container") || strings.Count(stderr, "--volume") != 1 {
			t.Errorf("%s: exit code %d: %s", line, code, stderr)
		}
	}
	for name, arguments := range writers {
		for _, folder := range []string{"..", "../lost", filepath.Join(top, "lost"), "runs"} {
			refused(name[:strings.LastIndex(name, " ")+1] + strings.ReplaceAll(arguments, "@", folder))
		}
	}
	refused("train") // into runs
	refused("train --resume run --epochs 2")
	refused("data import bars --out deep/../../lost")
	if entries, err := os.ReadDir(top); err != nil || len(entries) != 2 {
		t.Errorf("the commands have left %v (%v)", entries, err)
	}

	must(t, os.Symlink("../other disk", "other"))
	for _, args := range [][]string{
		{"job", "model", "run", "--out", filepath.Join(top, "other disk", "a.safetensors")},
		{"job", "model", "run", "--out", "other/b.safetensors"},
		{"job", "model", "run", "--out", os.DevNull},
		{"keys", "init", "../other disk/keys"},
		{"train", "--resume", "run"},
	} {
		if code, stderr := client(args...); code != 0 {
			t.Errorf("%q: %s", args, stderr)
		}
	}
	command(t, "job", "model", "run", "--out", "../outside.safetensors") // without the variable
}

func TestAContainerSaysHowToRestoreItsCluster(t *testing.T) {
	guide, err := os.ReadFile("../../../../docs/guides/docker-compose.md")
	must(t, err)
	_, client := container(t)
	code, stderr := client("cluster", "restore", "convoy.tar", "--store", "convoy-data")
	_, advice, _ := strings.Cut(stderr, "and run `")
	line, _, found := strings.Cut(advice, "` for c1, c2 and c3")
	if code != 2 || !found {
		t.Fatalf("exit code %d: %s", code, stderr)
	}
	if !strings.Contains(string(guide), strings.Replace(line, "c1", "$c", 1)) {
		t.Errorf("the guide does not restore with `%s`", line)
	}
}

func TestAContainerSaysWhyAnInputIsMissing(t *testing.T) {
	top, client := container(t)
	away := filepath.Join(top, "away")
	must(t, os.Mkdir("../empty", 0o755))
	must(t, os.Symlink(away, "link"))
	must(t, os.Symlink(away, "my link"))
	must(t, os.WriteFile("job.yaml", []byte("model: lenet\ndata: {name: a, dir: "+away+"}\n"), 0o644))
	for line, want := range map[string]bool{
		"train|--data|@": true, "train|--data=../away": true, "train|--data|../empty": true, "train|--data|link": true,
		"train|--data=my link": true, "train|--job|job.yaml": true, "train|--job|@": true, "train|--weights|@.safetensors": true,
		"train|--resume|@": true, "job|submit|--data|@": true, "job|submit|@": true, "job|list|--tls|@": true,
		"model|predict|@|a.png": true, "data|import|@|-o|set": true, "data|check|@": true, "data|verify|@": true,
		"cluster|restore|@|--check": true, "keys|list|@": true,

		"train|--data|./missing": false, "train|--data|../other disk/missing": false, "train|--workers|0": false,
		"cluster|restore|/dev/null|--check": false, "train|--out|s3://bucket/run": false,
	} {
		code, stderr := client(strings.Split(strings.ReplaceAll(line, "@", away), "|")...)
		if code == 0 || strings.Contains(stderr, "the container sees only the host's current folder: mount another with") != want {
			t.Errorf("%s: exit code %d: %s", line, code, stderr)
		}
	}
}

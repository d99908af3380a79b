package commands

import (
	"strings"
	"testing"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/commands/workercmd"
)

func TestWrongCommandsGetTheRightOne(t *testing.T) {
	t.Chdir(t.TempDir())
	for typed, want := range map[string]string{
		"predict run a.png --top 3":       "`coordinator model predict run a.png --top 3`?",
		"--top 3 predict run a.png":       "`coordinator model predict --top 3 run a.png`?",
		"export run -o a.onnx":            "`coordinator model export run -o a.onnx`?",
		"eval run":                        "`coordinator model eval run`?",
		"evaluate run":                    "`coordinator model eval run`?",
		"predcit run a.png":               "`coordinator model predict run a.png`?",
		"job eval run":                    "`coordinator model eval run`?",
		"model train --epochs 2":          "`coordinator train --epochs 2`?",
		"models list":                     "`coordinator model list`?",
		"job lst":                         "mean `coordinator job list`?",
		"compare a b":                     "`coordinator job compare a b` or `coordinator model compare a b`?",
		"compare a b --picture c.png":     "mean `coordinator model compare a b --picture c.png`?",
		"serve run":                       "`coordinator model serve run`?",
		"serve --best run":                "`coordinator model serve --best run`?",
		"serve --worker run":              `unknown command "run" for "coordinator serve";`,
		"trane":                           "`coordinator train`?",
		"job sweep list.yaml --xyzzy":     "unknown flag: --xyzzy;",
		"xyzzy":                           `unknown command "xyzzy" for "coordinator";`,
		"srve --token secret":             "`coordinator serve --token …`?",
		"srve --nats nats://a:secret@b:1": "`coordinator serve --nats nats://***@b:1`?",
	} {
		says(t, 2, typed, want)
	}
	says(t, 0, "predict -h", "`coordinator model predict -h`?")
	says(t, 0, "help predict", "`coordinator model predict --help`?")
	if _, _, stderr := ran(t, "model", "predict", "-h"); stderr != "" {
		t.Errorf("the help of an existing command has a note: %s", stderr)
	}
}

func TestVersionFlag(t *testing.T) {
	if got, want := command(t, "--version", "-o", "json"), command(t, "version", "-o", "json"); got != want {
		t.Errorf("--version prints %q, want %q", got, want)
	}
	var out strings.Builder
	must(t, cli.Execute(t.Context(), workercmd.Command(), []string{"--version"}, &out, &out))
	if !strings.HasPrefix(out.String(), "worker ") {
		t.Errorf("worker --version prints %q", &out)
	}
}

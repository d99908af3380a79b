package commands

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"convoy/job"
	"convoy/train"
)

// The command that an offline machine advises must fetch all that the machine needs.
func TestAdvisedFetchIsComplete(t *testing.T) {
	withTinyBackbones(t)
	amongTints(t, 32)
	sweep := "data: {dir: tints}\nepochs: 1\nsweep:\n  parameters:\n    model.name: [dinov2-small, mobilenet-v3-large]\n"
	must(t, os.WriteFile("sweep.yaml", []byte(sweep), 0o644))
	for line, want := range map[string]string{
		"train tints --dry-run":                               "model fetch auto",
		"train --sweep sweep.yaml --dry-run":                  "model fetch dinov2-small mobilenet-v3-large",
		"model summary org/mobilenet-v3-large --classes 1000": "model fetch org/mobilenet-v3-large",
	} {
		t.Setenv("HF_HOME", t.TempDir())
		t.Setenv("HF_HUB_OFFLINE", "1")
		code, _, message := ran(t, strings.Fields(line)...)
		advised := regexp.MustCompile("coordinator (model fetch [^`]*)`").FindStringSubmatch(message)
		if code != 3 || advised == nil || advised[1] != want {
			t.Fatalf("%s exits with %d, want 3 and the advice %q:\n%s", line, code, want, message)
		}
		t.Setenv("HF_HUB_OFFLINE", "")
		wantAll(t, 0, want, "model.safetensors")
		t.Setenv("HF_HUB_OFFLINE", "1")
		wantAll(t, 0, line)
	}
	wantAll(t, 2, "model fetch resnet-18", "did you mean resnet18?")
	wantAll(t, 2, "model fetch vgg11/4", "has no published weights")
}

func TestOutageIsNotBadInput(t *testing.T) {
	withTinyBackbones(t).Close()
	amongTints(t, 32)
	t.Setenv("HF_HUB_OFFLINE", "1")
	f, err := job.ParseOverrides("data=tints", "model=auto")
	must(t, err)
	if _, err = train.Run(t.Context(), f, train.Options{}); !errors.Is(err, train.ErrUnreachable) || errors.Is(err, train.ErrBadInput) {
		t.Errorf("want only the kind ErrUnreachable: %v", err)
	}
}

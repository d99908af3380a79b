package browser

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// onATerminal starts the program coordinator as a person does. Only then does `train` keep its page open.
// The program gets no features from earlier runs, with which its trials would end before the browser is there.
func onATerminal(t *testing.T, args ...string) *process {
	return start(t, "env", "CI=", "CONVOY_USER_CACHE="+t.TempDir(), "SHELL=/bin/sh", "script", "--quiet", "--flush", "--command", "exec "+coordinator+" '"+strings.Join(args, "' '")+"'", os.DevNull)
}

func TestTrainWebFromTheChoiceOfTheNetworkToTheModel(t *testing.T) {
	if os.Getenv("TEST_HUB") == "" {
		t.Skip("set TEST_HUB=1 to download the candidates' weights from Hugging Face")
	}
	t.Parallel()
	set, run, address := patternSet(t, t.TempDir(), 60, 120, "a", "b"), filepath.Join(t.TempDir(), "run"), reserve(t)
	b := openBrowser(t, []string{"http://" + address})
	train := onATerminal(t, "train", set, "--web", "--http", address, "--threads", "1", "--out", run)
	b.visit(train.link())
	b.value("window.loaded = true")
	b.shows("#trials h2", "Choice of the network")
	b.shows("#trials [aria-current]", "trying ")
	b.shows("#state", "live")
	b.picture("choosing")

	b.shows("#choice", "dinov2-small")
	b.shows("#choice", "mobilenet-v3-large")
	b.shows("#file-commands", "coordinator model export "+run) // the page has turned to the folder
	b.shows("#result h2", "Result")
	b.want("window.loaded", "true")
	b.picture("chosen")

	name, got := b.download("model")
	want, err := os.ReadFile(filepath.Join(run, "model.safetensors"))
	if check(t, err); name != "run.safetensors" || !bytes.Equal(got, want) {
		t.Errorf("%s has %d bytes, and differs from the %d of the run's model", name, len(got), len(want))
	}
	library := b.value(`document.querySelector("#file-timm button, #file-transformers button").value`)
	b.downloadsLike(library, "run-"+library+".zip", "model", "export", run, "--format", library)
}

//go:build long

package progress

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/prepare/resolve"
	"convoy/job"
	"convoy/test/toyjob"
)

// history is a job's statuses with the time since its start.
var history = []struct {
	at     time.Duration
	status *api.JobStatus
}{
	{0, &api.JobStatus{Phase: api.Phase_PHASE_QUEUED}},
	{100 * time.Millisecond, &api.JobStatus{Phase: api.Phase_PHASE_QUEUED, Reason: "waits for 2 workers, 1 is here"}},
	{time.Second, &api.JobStatus{Phase: api.Phase_PHASE_RUNNING}},
	{1100 * time.Millisecond, trainingStatus(1, 2.3026)},
	{1200 * time.Millisecond, trainingStatus(2, 2.2981)}, // too early for another line
	{3100 * time.Millisecond, trainingStatus(20, 1.7)},
	{4 * time.Second, withAccuracy(trainingStatus(48, 0.9), 0.8125)}, // a new accuracy does not wait
	{4100 * time.Millisecond, withAccuracy(trainingStatus(49, 0.8), 0.8125)},
	{9 * time.Second, withReason(withAccuracy(trainingStatus(49, 0.8), 0.8125), "no NATS")},
	{9100 * time.Millisecond, withReason(withAccuracy(trainingStatus(49, 0.8), 0.8125), "no NATS")},
	{12 * time.Second, ended(withAccuracy(trainingStatus(94, 0.11), 0.9736))},
}

// trainingStatus is a job of 2 epochs of 46 steps after step training steps.
func trainingStatus(step uint64, loss float64) *api.JobStatus {
	return &api.JobStatus{
		Job: "lenet-k3v9qa", Phase: api.Phase_PHASE_RUNNING, Epoch: uint32(step/48) + 1, Epochs: 2, Step: step, Steps: 94,
		TrainingSteps: min(step, 92), TrainingStepsTotal: 92, TrainLoss: loss, HasTrainLoss: true, ImagesPerSecond: 5120.4,
		SecondsLeft: map[uint64]float64{20: 7.6, 48: 3.2, 49: 3.1}[step],
	}
}

func withAccuracy(s *api.JobStatus, accuracy float64) *api.JobStatus {
	s.TestAccuracy, s.TestLoss, s.HasTest = accuracy, 1-accuracy, true
	s.TestTop5, s.HasTestTop5 = (1+accuracy)/2, true
	return s
}

func withReason(s *api.JobStatus, reason string) *api.JobStatus {
	s.Reason, s.SecondsLeft = reason, 0
	return s
}

func ended(s *api.JobStatus) *api.JobStatus {
	s.Phase = api.Phase_PHASE_FINISHED
	return s
}

func TestLines(t *testing.T) {
	var out bytes.Buffer
	start := time.Unix(1e9, 0)
	now := start
	l := &lines{w: &out, now: func() time.Time { return now }}
	for _, h := range history {
		now = start.Add(h.at)
		if err := l.Show(h.status); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(filepath.Join("testdata", "lines.txt"))
	if err != nil {
		t.Fatal(err)
	}
	if out.String() != string(want) {
		t.Errorf("lines\n%s\nwant\n%s", out.String(), want)
	}
}

func TestPositionOfRounds(t *testing.T) {
	r := toyjob.Recipe(2)
	r.LocalSteps, r.Outer = 2, job.Outer{LR: job.Given(1), Momentum: job.Given(0)}
	if got := position(&api.JobStatus{Recipe: string(r.Canonical()), Epoch: 1, Epochs: 4, Step: 2, Steps: 9}); got != "epoch 1/4  round 2/9" {
		t.Error(got)
	}
}

// What a job waits for is shown once it has waited for a while.
func TestPatient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		p := Patient(&lines{w: &out, now: time.Now})
		show := func(s *api.JobStatus) {
			if err := p.Show(s); err != nil {
				t.Fatal(err)
			}
		}
		for step := range uint64(5) { // it goes on
			show(withReason(trainingStatus(step, 1), "waiting for workers"))
			time.Sleep(time.Second)
			show(trainingStatus(step+1, 1))
		}
		if strings.Contains(out.String(), "waiting") {
			t.Errorf("a job that goes on:\n%s", out.String())
		}
		for range 3 {
			show(withReason(trainingStatus(9, 1), "waiting for workers"))
			time.Sleep(time.Second)
		}
		show(withReason(trainingStatus(9, 1), "waiting for data"))
		if err := p.Close(); err != nil || !strings.Contains(out.String(), "waiting for workers") || !strings.Contains(out.String(), "waiting for data") {
			t.Errorf("a job that waits: %v\n%s", err, out.String())
		}
	})
}

func TestView(t *testing.T) {
	v := view{status: history[7].status}
	const (
		head  = "lenet-k3v9qa  epoch 2/2  step 49/94\n"
		facts = "loss 0.8000  test loss 0.1875  accuracy 81.25 %  top-5 90.62 %\n"
		back  = "\r\x1b[A\x1b[A\x1b[A"
	)
	bar := func(full, empty int) string {
		return strings.Repeat("█", full) + strings.Repeat("░", empty) + "  52%  images/s 5120  left 3s\n"
	}
	styles := regexp.MustCompile(`\x1b\[[0-9;?]*[mKlh]`)
	for _, tt := range []struct {
		width int
		want  string
	}{
		{100, "\r" + head + bar(29, 26) + facts},
		{100, ""},
		{50, back + head + bar(7, 6) + facts[:50] + "\n"},
		{1, back + "l\n \n \nl\n"},
		{80, back + "\x1b[A\x1b[J" + head + bar(22, 21) + facts},
	} {
		if got := styles.ReplaceAllString(v.redraw(tt.width), ""); got != tt.want {
			t.Errorf("%d columns: %q, want %q", tt.width, got, tt.want)
		}
	}
	v.status = withReason(trainingStatus(50, 1), "a\n\x1b[2J")
	if got := v.redraw(100); !strings.Contains(got, `a\n\x1b[2J`) {
		t.Errorf("a reason acts on the terminal: %q", got)
	}
}

func TestBarMeasuresWork(t *testing.T) {
	f, err := job.Parse([]byte("data: digits\nmodel: resnet18\ninput: {resize: 64}\nepochs: 3\nstages: [{epochs: 2, freeze: backbone}, {}]"), "job.yaml")
	if err != nil {
		t.Fatal(err)
	}
	_, r, err := resolve.Job(f, core.Digits().Manifest)
	if err != nil {
		t.Fatal(err)
	}
	r.Data.Name = "photos" // the built-in set has no extraction
	var v view
	steps := uint64(r.Sequence().Len())
	percent := func(step uint64, x *api.Extraction) int {
		v.status = &api.JobStatus{Recipe: string(r.Canonical()), Step: step, Steps: steps, Extraction: x}
		bar := v.bar(60)
		n, _ := strconv.Atoi(strings.Trim(bar[len(bar)-1].text, " %"))
		return n
	}
	start, extracting, extracted := percent(0, nil), percent(0, &api.Extraction{Done: 9, Total: 10}), percent(0, nil)
	if start != 0 || extracting < 10 || extracted != extracting {
		t.Errorf("the bar shows %d %% before the extraction, %d %% near its end and %d %% after it", start, extracting, extracted)
	}
	if head := percent(steps*2/3, nil); head < extracting || head > 35 {
		t.Errorf("the bar shows %d %% after the head's stage", head)
	}
	if last, end := percent(steps-1, nil), percent(steps, nil); last == 100 || end != 100 {
		t.Errorf("the bar shows %d %% before the last step, and %d %% after it", last, end)
	}
}

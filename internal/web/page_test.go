package web

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"convoy/api"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/keys"
)

func TestViews(t *testing.T) {
	p := New(newFake(t, "lenet-relu"))
	for _, c := range []struct {
		url  string
		code int
		want string
	}{
		{"/", 200, "<polyline"},
		{"/jobs?sort=-accuracy", 200, "?page=token&amp;sort=-accuracy"},
		{"/jobs?where=other", 200, "No job matches"},
		{"/jobs?where=acuracy>1", 400, "did you mean"},
		{"/?job=a", 200, "the best is 3, with 50.00 %"},
		{"/?job=a", 200, "<figcaption>Training and test accuracy, %"},
		{"/?job=a", 200, `data-run="1"`},
		{"/?job=a&job=b", 200, "<figcaption>Training accuracy, %"},
		{"/?job=a&job=b", 200, "needs two finished runs"},
		{"/?job=a", 200, "<figcaption>Learning rate"},
		{"/", 200, "!Learning rate"},
		{"/?job=a", 200, `class="send" width="50%"`},
		{"/?job=a", 200, "`--set wire=bf16`, an epoch would be about 1.8 times"},
		{"/?job=a&job=b&x=time&scale=log", 200, "NaN or infinite: 2"},
		{"/?job=a&smoothing=-1", 400, "from 0 to 20"},
		{"/?" + strings.Repeat("job=a&", 9), 400, "at most 8"},
		{"/?job=gone", 404, "no job"},
		{"/sweep?sweep=s&from=7", 200, "75.00 %"},
		{"/log?job=a", 200, "last 500 of 600"},
		{"/log", 400, "names no job"},
		{"/ledger?job=a&from=last", 200, "<td>999"},
		{"/ledger?job=a&from=950", 200, "50 of 1000"},
		{"/submit?job=a", 200, "Job file"},
		{"/other", 404, "no page"},
	} {
		expect(t, p, get(c.url), c.code, c.want, `!href="/`)
	}
	queue := regexp.MustCompile(`wait-\d`).FindAllString(expect(t, p, get("/"), 200), -1)
	if fmt.Sprint(queue) != "[wait-1 wait-2 wait-3 wait-4]" {
		t.Errorf("the queue is %v", queue)
	}
}

// balancing is a cluster whose sweep goes by balanced accuracy. Its winner never predicts a class.
type balancing struct{ *fake }

func balanced(accuracy float64) *api.Measured {
	return &api.Measured{
		Metrics: []*api.Metric{{Name: job.MetricBalancedAccuracy, Value: accuracy}},
		Labels:  100, Occurring: 2, Unpredicted: 1, SomeUnpredicted: []uint32{1},
	}
}

func (balancing) Sweep(context.Context, string) (*api.SweepRecord, error) {
	return &api.SweepRecord{Sweep: "s", Winner: 2, Plan: &api.SweepPlan{Metric: job.MetricBalancedAccuracy}, Trials: []*api.Trial{
		{Job: "accurate", Epochs: 1, TestAccuracy: 0.95, TestMeasured: balanced(0.5)},
		{Job: "balanced", Epochs: 1, TestAccuracy: 0.9, TestMeasured: balanced(0.8)},
	}}, nil
}

func (b balancing) Status(_ context.Context, id string) (*api.JobStatus, error) {
	j := b.job(id, api.Phase_PHASE_FINISHED, 0)
	j.HasTest, j.TestAccuracy, j.TestMeasured, j.ClassNames = true, 0.9, balanced(0.8), map[uint32]string{1: markup}
	return j, nil
}

func TestASweepGoesByItsMetric(t *testing.T) {
	p := New(balancing{newFake(t, "lenet-relu")})
	body := expect(t, p, get("/sweep?sweep=s"), 200, "test balanced accuracy</dt><dd>80.00 %", "the best balanced accuracy first", "never predicts")
	if rows := regexp.MustCompile(`trial-\w+`).FindAllString(body, -1); fmt.Sprint(rows) != "[trial-balanced trial-accurate]" {
		t.Errorf("the trials are %v", rows)
	}
}

func TestVisitorsGetWhatTheyMayUse(t *testing.T) {
	p := New(newFake(t, "lenet-relu"))
	as := func(v Visitor, url string) *http.Request { return get(url).WithContext(WithVisitor(t.Context(), v)) }
	owner, other := Visitor{Name: "ada" + markup, Role: keys.User}, Visitor{Name: "bob", Role: keys.User}
	expect(t, p, as(owner, "/?job=a"), 200, "pause?", "network?", "submit?")
	expect(t, p, as(other, "/?job=a"), 200, "!pause?", "!network?", "submit?")
	expect(t, p, as(Visitor{Role: keys.Admin, WatchOnly: true}, "/?job=a"), 200, "!pause?", "network?", "!submit")
	expect(t, p, as(owner, "/network?job=a"), 404, "download")
	expect(t, p, as(other, "/network?job=a"), 403, "!download")
	expect(t, p, as(owner, "/mistakes?job=a"), 404, "download", "mistakes?")
	expect(t, p, as(other, "/mistakes?job=a"), 403, "!download", "!mistakes?")
}

func TestASlowLedgerHoldsNobodyUpAndIsReadOnce(t *testing.T) {
	skip.Long(t)
	f := newFake(t, "lenet-relu")
	synctest.Test(t, func(t *testing.T) {
		p, browser := New(f), get("/?job=a")
		f.gate = make(chan struct{})
		browser.Header.Set("Accept", "text/html")
		expect(t, p, browser, 200, "Reading the ledger")
		expect(t, p, browser, 200, "Reading the ledger")
		expect(t, p, get("/log?job=a"), 200)
		close(f.gate)
		expect(t, p, browser, 200, "<td>10\n")

		f.steps.Store(300_000)
		time.Sleep(tick)
		expect(t, p, browser, 200, "!<td>3000\n")
		body := expect(t, p, browser, 200, "<td>3000\n", "the best is 3,")
		if f.rows.Load() != 300_000 || len(body) > 100_000 {
			t.Errorf("read %d of 300000 rows for a page of %d bytes", f.rows.Load(), len(body))
		}
	})
}

func TestAMemoIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, fetched := memo[int]{size: 2}, ""
		for _, key := range strings.Split("abacab", "") {
			_, err := m.get(t.Context(), key, nil, func(context.Context, int) (int, time.Duration, error) {
				fetched += key
				return 0, time.Hour, nil
			})
			if time.Sleep(time.Second); err != nil {
				t.Fatal(err)
			}
		}
		if fetched != "abcb" {
			t.Errorf("fetched %s, want abcb", fetched)
		}
	})
}

func TestAMemoEndsAFetchThatHasNoCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, began := memo[int]{patience: tick}, time.Now()
		ended := make(chan time.Duration)
		fetch := func(ctx context.Context, _ int) (int, time.Duration, error) {
			<-ctx.Done()
			ended <- time.Since(began)
			return 0, 0, ctx.Err()
		}
		const stays = 5*tick + tick/2
		ctx, leave := context.WithTimeout(t.Context(), stays)
		defer leave()
		if _, err := m.get(ctx, "", nil, fetch); !errors.As(err, new(pendingError)) {
			t.Errorf("the caller got %v", err)
		}
		if took := <-ended; took < stays+tick || took > stays+2*tick {
			t.Errorf("the fetch ended after %v, and its caller left after %v", took, stays)
		}
	})
}

func TestThePainterRefusesBeforeADownload(t *testing.T) {
	expect(t, New(newFake(t, "vgg16\ninput: {resize: 224}")), get("/network?job=a"), 409, "too large")
	f := newFake(t, "lenet-relu")
	for _, c := range []struct {
		debt             time.Duration
		following, rests bool
	}{{0, true, false}, {maxCredit, true, true}, {maxCredit, false, false}, {2 * maxCredit, false, true}} {
		p := painter{drawingsPaid: time.Now().Add(c.debt)}
		if _, err := p.paint(t.Context(), f, f.job("a", api.Phase_PHASE_RUNNING, 0), "", 0, c.following); errors.Is(err, errResting) != c.rests {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// updates passes a stream's updates to see until the stream ends or see returns false.
func updates(t *testing.T, p *Page, query string, see func(update) bool) {
	server := httptest.NewServer(p)
	defer server.Close()
	response, err := server.Client().Get(server.URL + "/events?" + query)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	for lines := bufio.NewReader(response.Body); ; {
		line, err := lines.ReadBytes('\n')
		var u update
		if err != nil || json.Unmarshal(bytes.TrimPrefix(line, []byte("data: ")), &u) == nil && !see(u) {
			return
		}
	}
}

func TestTheLastUpdateIsCurrent(t *testing.T) {
	f := newFake(t, "lenet-relu")
	p := New(f)
	p.OpenOnRun = true
	var last update
	shown := map[int]string{}
	updates(t, p, "job=a", func(u update) bool {
		for i, part := range u.Parts {
			if part != nil {
				shown[i] = string(*part)
			}
		}
		last = u
		f.steps.Store(1100)
		p.Finish()
		return true
	})
	if page := fmt.Sprint(shown); !last.Over || !strings.Contains(page, "<dd>1100") || !strings.Contains(page, "<td>11\n") {
		t.Errorf("over: %t, page: %s", last.Over, page)
	}
}

func TestAStreamSaysThatItHasNoLeader(t *testing.T) {
	p, lost := New(newFake(t, "lenet-relu")), false
	p.Finish()
	updates(t, p, "job=lost", func(u update) bool {
		lost = u.Lost
		return !lost
	})
	if !lost {
		t.Error("no update says so")
	}
}

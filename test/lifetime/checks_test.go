//go:build long

package lifetime

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/cluster/rpc"
	"convoy/internal/system/platform"
	"convoy/internal/test/testenv"
)

// check lets the operator mend the cluster, and then compares it with the truth.
func (w *world) check() {
	w.mend()
	if w.allowance += stepsForEvent; w.awaitStep() > w.allowance {
		w.holdBack()
	}
	w.identity = w.checkCoordinators()
	for _, l := range w.logins {
		w.checkLogin(l)
	}
	w.checkRefusals()
	w.checkDoctor()
	w.checkCoordinators() // the next event may leave any one of them alone
	w.allMoved = false
	for _, c := range w.coordinators {
		c.restarts = 0
	}
}

// checkCoordinators returns the identity that all coordinators have. It waits until each has all
// decisions so far.
func (w *world) checkCoordinators() (identity string) {
	var decided uint64
	for range 2 { // the first round finds the last decision
		var newest uint64
		for _, c := range w.coordinators {
			w.await(c.name+" to catch up", func() error {
				h, err := w.held(w.admin.key(), c)
				if err != nil || h.Unready != "" || h.Applied < decided {
					return fmt.Errorf("it says %v, %v", h, err)
				}
				identity, newest = cmp.Or(identity, h.Uid), max(newest, h.Applied)
				if w.origin = cmp.Or(w.origin, rpc.WithoutGeneration(h.Uid)); h.Uid != identity || rpc.WithoutGeneration(h.Uid) != w.origin {
					w.t.Fatalf("%s belongs to cluster %s, others to %s, which began as %s", c.name, h.Uid, identity, w.origin)
				}
				return nil
			})
		}
		decided = newest
	}
	return identity
}

// listJobs runs a command, by which a login learns what has changed. It gives the login an address if
// all have changed, and the error asks for one.
func (w *world) listJobs(l *login) {
	list := line{"coordinator", "job", "list"}
	r := l.try(list...)
	if w.allMoved && r.code != 0 && advised(r.text, "coordinator login") != nil {
		l.run(w.advice(r.text, "coordinator login").filled("ADDR", w.servingAddress())...)
	} else if r.code != 0 && !unanswered.MatchString(r.text) {
		w.t.Fatalf("%s cannot list the jobs:\n%s", l.name, r.text)
	}
	if r.code != 0 {
		r = l.run(list...)
	}
	if !strings.Contains(r.stdout, w.job) {
		w.t.Fatalf("%s sees another cluster:\n%s", l.name, r.text)
	}
}

// servingAddress returns the address of a coordinator that has been started.
func (w *world) servingAddress() string {
	return w.coordinators[slices.IndexFunc(w.coordinators, func(c *coordinator) bool { return c.server != nil })].address
}

// knows returns nil if a key's folder has the cluster's identity and its present addresses.
func (w *world) knows(key string) error {
	var stored struct {
		Identity string
		Learned  []string
	}
	err := platform.ReadJSON(filepath.Join(key, "cluster.json"), &stored)
	slices.Sort(stored.Learned)
	return cmp.Or(err, unless(stored.Identity == w.identity && slices.Equal(stored.Learned, w.addresses()), "it has stored %v, want %s at %v", stored, w.identity, w.addresses()))
}

// checkLogin wants a login to see all jobs with their owners, and to manage only its person's.
func (w *world) checkLogin(l *login) {
	w.await(l.name+" to know the cluster", func() error {
		if w.knows(l.key()) != nil {
			w.listJobs(l)
		}
		return w.knows(l.key())
	})
	w.await(l.name+" to list and tag the jobs", func() error {
		return w.call(l.key(), w.servingAddress(), func(ctx context.Context, conn grpc.ClientConnInterface) error {
			list, err := api.NewJobsClient(conn).List(ctx, &api.ListRequest{})
			if err != nil {
				return err
			}
			owners := map[string]string{}
			for _, j := range list.Jobs {
				owners[j.Job] = j.Owner
			}
			if !maps.Equal(owners, w.owners) {
				w.t.Fatalf("%s sees the jobs and owners %v, want %v", l.name, owners, w.owners)
			}
			for job, owner := range w.owners {
				_, err := api.NewExperimentsClient(conn).Label(ctx, &api.JobLabel{Job: job, Add: []string{"seen"}})
				if err != nil && status.Code(err) != codes.PermissionDenied {
					return err
				}
				if may := l == w.admin || l.person == owner; may != (err == nil) {
					w.t.Fatalf("%s on %s tags job %s of %s: %v", l.person, l.name, job, owner, err)
				}
			}
			return nil
		})
	})
}

// checkRefusals tries each revoked key at each coordinator, and each revoked token.
func (w *world) checkRefusals() {
	for _, key := range w.revokedKeys {
		for _, c := range w.coordinators {
			w.await(c.name+" to refuse "+key, func() error {
				_, err := w.held(key, c)
				if err == nil {
					w.t.Fatalf("%s accepts the revoked key %s", c.name, key)
				}
				return unless(strings.Contains(err.Error(), "certificate") || strings.Contains(err.Error(), " key"), "it fails for another reason: %v", err)
			})
		}
	}
	for _, l := range w.revokedLines {
		if l = w.atPresentAddresses(l); l.value("--listen") != "" {
			l = l.with("--listen", testenv.ReserveAddress(w.t)).without("--id")
		}
		r := w.machine("eve", "eve").ask(l...)
		if r.code != 2 || !strings.Contains(r.text, "is revoked") && !strings.Contains(r.text, "another cluster") {
			w.t.Fatalf("a revoked token is not refused: exit code %d\n%s", r.code, r.text)
		}
	}
}

func (w *world) jobStatus() (s *api.JobStatus, err error) {
	err = w.call(w.admin.key(), w.servingAddress(), func(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
		s, err = api.NewJobsClient(conn).Status(ctx, &api.JobRequest{Job: w.job})
		return err
	})
	if s.GetPhase().Ended() && s.Phase != api.Phase_PHASE_FINISHED {
		w.t.Fatalf("the job has ended: %v: %s", s.Phase, s.Reason)
	}
	if w.worker.exited() {
		w.t.Fatalf("the worker has stopped:\n%s", w.worker.printed())
	}
	return s, err
}

// awaitStep waits until the worker has computed a step of the job, and returns that step.
func (w *world) awaitStep() (step uint64) {
	var first *api.JobStatus
	w.await("a step of the job", func() error {
		s, err := w.jobStatus()
		if first = cmp.Or(first, s); err != nil {
			return err
		}
		step = s.Step
		// On a very busy machine, the events may outlast the job in spite of holdBack.
		return unless(s.Step > first.Step || s.Phase == api.Phase_PHASE_FINISHED, "it stays at step %d: %s", s.Step, s.Reason)
	})
	w.note("the job is at step %d", step)
	return step
}

// holdBack pauses the job. A cluster without a running job costs far less CPU time.
func (w *world) holdBack() {
	if !w.paused {
		w.paused = w.admin.ask("coordinator", "job", "pause", w.job).code == 0 // else it has finished
	}
}

// release undoes holdBack.
func (w *world) release() {
	if w.paused {
		w.paused = false
		if r := w.admin.ask("coordinator", "job", "resume", w.job); r.code != 0 { // a pause after the last step lets it finish
			if s, err := w.jobStatus(); s.GetPhase() != api.Phase_PHASE_FINISHED {
				w.t.Fatalf("the job is %v (%v), and cannot be resumed:\n%s", s.GetPhase(), err, r.text)
			}
		}
		w.awaitStep()
	}
}

// awaitWorker waits until the worker has stored the cluster's identity and addresses. That may take 15 s.
func (w *world) awaitWorker() {
	w.await("the worker to know the cluster", func() error {
		folders, err := filepath.Glob(w.worker.path("config", "workers", "*"))
		for _, key := range folders { // one for each authority
			wrong := w.knows(key)
			if wrong == nil {
				return nil
			}
			err = errors.Join(err, wrong)
		}
		w.holdBack()
		return cmp.Or(err, errors.New("it has no key"))
	})
}

// checkDoctor wants no problem on one machine of any kind.
func (w *world) checkDoctor() {
	c, l := pick(w.random, w.coordinators), pick(w.random, w.logins)
	examine := pick(w.random, []func() result{
		func() result { return l.try("coordinator", "doctor") },
		func() result { return c.try("coordinator", "doctor", "--store", store) },
		func() result { return c.try(append(line{"coordinator", "doctor"}, c.usual[2:]...)...) },
		func() result { return c.try("coordinator", "doctor", "--addr", c.address, "--tls", w.admin.key()) },
		func() result { return w.worker.try("coordinator", "doctor", "--role", "worker") },
	})
	w.await("doctor to find no problem", func() error { // on a busy machine, a coordinator may answer too late
		r := examine()
		return unless(r.code == 0 && strings.Contains(r.stdout, " leads"), "exit code %d\n%s", r.code, r.text)
	})
}

// finish lets the worker compute at full speed, and compares the digest.
func (w *world) finish(digest string) {
	w.worker.env = nil
	w.work(w.workerLine)
	w.release()
	w.await("the end of the job", func() error {
		s, err := w.jobStatus()
		if s.GetPhase() == api.Phase_PHASE_FINISHED && s.Digest != digest {
			w.t.Fatalf("the job has the digest %s, but train has %s", s.Digest, digest)
		}
		return cmp.Or(err, unless(s.GetPhase() == api.Phase_PHASE_FINISHED, "it is at step %d: %s", s.GetStep(), s.GetReason()))
	})
}

package traincmd

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/follow"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/page"
	"convoy/cmd/internal/cli/progress"
	"convoy/internal/cluster/metrics"
	"convoy/internal/coordinator"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/train"
)

// monitoring shows a run: on stderr, in the web UI, as metrics, and to TensorBoard and a webhook.
type monitoring struct {
	web       bool
	http      page.Flags
	probes    cli.Probes
	security  cli.Security
	reporters follow.Reporters
	share     sharing

	c        *cobra.Command
	meter    *progress.Stages
	notes    *cli.Briefing
	showing  sync.Mutex // guards meter and steps, which notes about other machines interrupt
	steps    progress.Progress
	trials   *follow.Trials    // of a sweep; it is also steps
	saidData bool              // the line about the data and the choice of the network were printed
	estimate train.Estimated   // the zero value if there is none
	dir      string            // of the run or the sweep, once it has started
	folders  map[string]string // of the jobs and the sweep, by their IDs
	page     *runPage          // nil without a web UI
	// These are set while the cluster runs.
	ctx    context.Context
	client *client.Client
	finish func() // ends the reporters
}

// attach adds the flags to a command that has its RunE.
func (m *monitoring) attach(c *cobra.Command) {
	m.c, m.meter, m.steps = c, progress.NewStages(c), progress.None{}
	c.Flags().BoolVar(&m.web, "web", false, "serve the web UI, and print its links")
	help.WebUI.Add(c.Flags(), "web")
	m.http.Flags(c.Flags())
	c.Flag("http").Usage += "; implies --web"
	m.probes.Flags(c.Flags())
	m.security.InsecureFlag(c.Flags(), "allow --http, --metrics-listen and --pprof-listen beyond loopback, without encryption or keys")
	m.share.flags(c.Flags())
	m.reporters.Attach(c)
}

// start sets the hooks of o. It opens the ports first, so that a port conflict does not leave a run
// folder behind. stop takes the result of the command.
func (m *monitoring) start(o *train.Options) (stop func(context.Context, error), err error) {
	c := m.c
	if err := cmp.Or(m.probes.Check(m.security), m.security.CheckLocal("--metrics-listen", m.probes.Metrics)); err != nil {
		return nil, err
	}
	replica := metrics.NewReplica()
	replica.RegisterBuildInfo(cli.Release())
	stopProbes, err := m.probes.Serve(m.security, replica.HTTPHandler(), func(url string) { cli.Note(c, "listening at "+url) })
	if err != nil {
		return nil, err
	}
	m.notes = cli.NewBriefing(c)
	if o.Device != nil {
		m.print("device %s, %s (steps wait for any kernels that it must compile)\n", o.Device.ID(), printable.Text(o.Device.Name()))
	}
	o.Events, o.Notices, o.Around = m.show, m.tell, m.around
	o.Configure = func(cfg *coordinator.Config) { cfg.Metrics = replica }
	withoutPage := func() {
		m.meter.Close()
		m.notes.Close()
		stopProbes()
	}
	if !m.web && !m.http.Fixed() {
		return func(context.Context, error) { withoutPage() }, nil
	}
	web, err := m.http.OpenPersonal(nil)
	if err != nil {
		withoutPage()
		return nil, err
	}
	m.page, o.Around = &runPage{listener: web}, m.aroundWithPage
	return func(ctx context.Context, result error) {
		m.closePage(ctx, result)
		withoutPage()
	}, nil
}

// around ends the reporters after train, so a webhook's receiver finds the model written.
func (m *monitoring) around(ctx context.Context, cl *client.Client, train func(context.Context) error) error {
	m.ctx, m.client, m.finish = ctx, cl, func() {}
	watching, stop := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	if m.share.on {
		watcher.Go(func() { progress.WatchHelpers(watching, cl, m.say) })
	}
	err := train(ctx)
	stop()
	watcher.Wait()
	m.replaceSteps(progress.None{})
	m.finish()
	return err
}

// replaceSteps ends the display of the steps, which leaves its last output in place, and continues with next.
func (m *monitoring) replaceSteps(next progress.Progress) {
	m.showing.Lock()
	defer m.showing.Unlock()
	m.meter.Close() // its line is below the steps
	_ = m.steps.Close()
	m.steps = next
}

// show ignores write errors, because the run is worth finishing if stderr is gone.
func (m *monitoring) show(event train.Event) {
	m.showing.Lock()
	defer m.showing.Unlock()
	if m.page != nil {
		m.showOnPage(event)
	}
	if p, ok := event.(train.Progress); ok {
		m.meter.Show(p.What, progress.Unit(p.Unit), p.Done, p.Total)
		return
	}
	m.meter.Close()
	stderr := m.c.ErrOrStderr()
	switch e := event.(type) {
	case train.Note:
		m.steps.Interrupt(func() { cli.Note(m.c, string(e)) })
	case train.Warning:
		m.steps.Interrupt(func() { cli.Warn(m.c, string(e)) })
	case train.Shared:
		_, _ = fmt.Fprintln(layout.Raw(stderr), m.share.invitation(e)) // a wrapped line could not be pasted
	case train.Estimated:
		m.estimate = e
	case train.Started:
		m.begin(e.Dir)
		job := e.Status.GetJob()
		m.folders = map[string]string{job: filepath.Clean(e.Dir)}
		if !cli.ParentDrawsProgress() {
			m.print("data %s\n", e.Data)
			cli.PrintChoice(&cli.Printer{To: stderr}, runs.ModelChoiceIn(e.Status))
			m.print("job %s, folder %s\n", job, printable.Text(e.Dir))
			m.saidData = true
		}
		m.printEstimate()
		m.steps = progress.Patient(progress.New(m.c))
		finish := m.reporters.FollowJob(m.ctx, m.client, job)
		m.finish = func() {
			last, _ := m.client.Status(m.ctx, job) // if the cluster has failed, the command says why
			finish(last)
		}
	case train.Step:
		_ = m.steps.Show(m.withLocalAdvice(e.Status))
	case train.SweepStarted:
		m.begin(e.Dir)
		m.folders = map[string]string{e.Record.GetSweep(): filepath.Clean(e.Dir)}
		for i, t := range e.Record.GetTrials() {
			m.folders[t.GetJob()] = runs.TrialFolder(e.Dir, i+1, len(e.Record.GetTrials()))
		}
		m.print("folder %s, --workers %d --threads %d\n%s\n", printable.Text(e.Dir), e.Workers, e.Threads, follow.SweepLine(e.Record))
		m.trials, m.finish = follow.NewTrials(m.c, e.Record), m.reporters.FollowTrials(m.ctx, m.client, e.Record)
		m.steps = m.trials
	case train.TrialEvaluated:
		m.trials.Evaluated(e.Number, e.Trial)
	case train.TrialEnded:
		m.trials.Ended(e.Number, e.Trial)
	}
}

// withLocalAdvice replaces the reason of a paused job, which names a command for a cluster.
func (m *monitoring) withLocalAdvice(s *api.JobStatus) *api.JobStatus {
	if s.GetPhase() != api.Phase_PHASE_PAUSED {
		return s
	}
	s = proto.CloneOf(s)
	s.Reason = fmt.Sprintf("paused: %spress Ctrl-C and continue later with `%s`",
		text.If(m.page != nil, "press Resume on the page, or "), platform.Coordinator("train", "--resume", m.dir))
	return s
}

// printEstimate prints the estimated duration, if there is one.
func (m *monitoring) printEstimate() {
	e := m.estimate
	if e.Total == 0 {
		return
	}
	on := "with " + text.NumberOf(e.Threads, "thread")
	if e.Device != "" {
		on = "on " + printable.Text(e.Device)
	}
	passed := text.If(e.Passed >= 2*time.Second, ", of which "+text.Roughly(e.Passed)+" have passed")
	m.print("estimated time %s%s %s%s\n", text.If(e.MayEndSooner, "at most "), text.Roughly(e.Total), on, passed)
}

func (m *monitoring) tell(n train.Notice) {
	m.showing.Lock()
	defer m.showing.Unlock()
	m.meter.Close()
	m.notes.Tell(n)
}

// begin prints the notes, and records the run's folder. A distributed run may start several times.
func (m *monitoring) begin(dir string) {
	m.notes.Print("see " + filepath.Join(dir, rundir.Notes))
	if m.dir == "" {
		m.dir = dir
		m.reporters.Within(dir)
		cli.SendToParent("folder", dir)
	}
}

// say prints a line above the progress.
func (m *monitoring) say(line string) {
	m.showing.Lock()
	defer m.showing.Unlock()
	m.meter.Close()
	m.steps.Interrupt(func() { m.print("%s\n", printable.Text(line)) })
}

func (m *monitoring) print(format string, args ...any) {
	_, _ = fmt.Fprintf(m.c.ErrOrStderr(), format, args...)
}

// Package doctorcmd implements `coordinator doctor`.
package doctorcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/device"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/serving"
	"convoy/cmd/internal/doctor"
	"convoy/internal/coordinator"
	"convoy/internal/prepare"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/kernels"
	"convoy/keys"
	"convoy/models"
)

// options are the flags of `doctor`, which has those of `serve` too.
type options struct {
	serving.Flags
	addr, role, job string
	silent          bool // the cluster that must run does not answer
}

// Command returns `coordinator doctor`.
func Command() *cobra.Command {
	var f options
	var o cli.Output
	c := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose problems with this machine and its cluster",
		Long: `Checks ports, clocks, the TLS key, disk space and fsync speed, memory and the
CPU, and lists the GPUs for --device. On a coordinator's machine, give it the
flags or environment of ` + "`coordinator serve`" + `, which may or may not be running.
Elsewhere it uses your login, or with --role worker the worker's key, or --addr
and --tls.
It changes nothing. The exit code is 1 if it finds a problem, 3 if no
coordinator answers, and 0 if it finds only warnings.`,
		Example: `  coordinator doctor --job examples/lenet.yaml
  coordinator doctor --store /var/lib/convoy
  coordinator doctor --role worker
  coordinator doctor --id a --tls keys/a --peers a=10.0.0.1,b=10.0.0.2,c=10.0.0.3
  coordinator doctor --addr 10.0.0.1 --tls keys/w`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			findings, err := f.examine(c)
			if err := cmp.Or(err, c.Context().Err()); err != nil {
				return err
			}
			if err = showFindings(c, o, findings); err != nil && f.silent {
				return failure.Unreachablef("%w", err)
			}
			return err
		},
	}
	f.Flags.Flags(c.Flags())
	c.Flags().StringVar(&f.addr, "addr", "", "coordinators of a cluster that must be running, host:port,…; a stored key knows them")
	c.Flags().StringVar(&f.role, "role", "", "this machine's role: coordinator, worker, user or admin (default: the key's role, else worker with --addr but no --store, else coordinator)")
	c.Flags().StringVar(&f.job, "job", "", "check that this machine has enough memory for this job file")
	inputs.OfferedFlags(c)
	o.Flag(c)
	help.Common(c, "job", "role", "addr", "tls", "store", "output")
	return c
}

func (f *options) examine(c *cobra.Command) (all []doctor.Finding, err error) {
	m, err := f.identify(c.Flags())
	if err != nil {
		return nil, err
	}
	need, err := f.need(c)
	if err != nil {
		return nil, err
	}
	var ring *keys.Ring
	if m.key != "" {
		ring, all = doctor.Key(m.key, keys.Identity{Role: m.role, Name: text.If(m.serve != nil, f.ID)}, m.member != nil)
	}
	switch {
	case m.role != "":
	case ring != nil:
		m.role = ring.Self().Role
	case f.addr != "" && !c.Flags().Changed("store"):
		m.role = keys.Worker
	default:
		m.role = keys.Coordinator
	}
	if server := m.role == keys.Coordinator || m.role == keys.Worker; server && m.key == "" && !m.applicant {
		all = append(all, f.withoutKey(m.role, *m.serve, c.Flag("insecure").Value.String() == "true"))
	}
	all = append(all, doctor.CPU(kernels.Implementation(), os.Getenv(kernels.Variable) != "", runtime.GOMAXPROCS(0)))
	all = append(all, doctor.GPUs(device.List())...)
	_, err = f.Device().Open()
	all = append(all, doctor.ChosenDevice(err)...)
	switch {
	case m.hasCoordinator():
		all = append(all, doctor.Memory("a coordinator here", host.Memory(), need.CoordinatorFor(1)))
		all = append(all, doctor.Disk(f.Store, f.MinFree)...)
	case m.role == keys.Worker:
		all = append(all, doctor.Memory("a worker here", host.Memory(), need.Worker))
	}
	cluster := doctor.Cluster{Role: m.role, Need: need.CoordinatorFor(1), Keys: ring, Relayed: m.relayed}
	if m.member != nil {
		cluster.Identity = m.member.Identity
	}
	return append(all, f.network(c.Context(), m, cluster)...), nil
}

func (f *options) need(c *cobra.Command) (models.Need, error) {
	if f.job == "" {
		return models.Need{}, nil
	}
	file, err := prepare.ReadJobFile(f.job, inputs.ReadingOverrides(c))
	if err != nil {
		return models.Need{}, err
	}
	j, err := prepare.Opener{}.Resolve(c.Context(), file)
	if err != nil {
		return models.Need{}, err
	}
	return models.NeedWithCheckpoints(j.Recipe, j.File.Checkpoint.Every)
}

// withoutKey says whether a server would start without --tls, and whom it would admit.
func (f *options) withoutKey(role keys.Role, cfg coordinator.Config, insecure bool) doctor.Finding {
	found := doctor.Finding{Level: doctor.OK, Check: "key", Text: "one of this account's own, which work on loopback"}
	_, unreadable := keys.ThisAccount().OpenAuthority()
	switch err := cli.CheckLoopback(append(f.Addresses(cfg), f.addr)...); {
	case insecure:
		found.Level, found.Text = doctor.Warning, "none, because of --insecure"
		found.Remedy = "anyone who reaches the ports can read and change everything: leave out --insecure, and beyond loopback use `coordinator serve --init` or --tls"
	case err != nil:
		found.Level, found.Text, found.Remedy = doctor.Problem, "none, so a "+string(role)+" does not start", err.Error()
	case unreadable != nil && !errors.Is(unreadable, keys.ErrNoAccountAuthority):
		found.Level, found.Text, found.Remedy = doctor.Problem, "damaged, so a "+string(role)+" does not start", unreadable.Error()
	}
	return found
}

// network checks the ports of a coordinator that has not started, and the cluster if it runs.
func (f *options) network(ctx context.Context, m machine, cluster doctor.Cluster) (all []doctor.Finding) {
	required := m.others(f.addr != "")
	addresses := slices.Clone(required)
	if m.hasCoordinator() {
		addresses = append(addresses, m.serve.Listen)
		for _, member := range m.serve.Members {
			addresses = append(addresses, member.Address)
		}
	}
	answers := cluster.Ask(ctx, addresses...)
	if m.hasCoordinator() && answers[len(required)].GetReplica() != f.ID {
		all = doctor.Free(f.Ports(*m.serve)...)
		cluster.Stopped = f.ID
	}
	if m.serve != nil {
		for _, address := range m.serve.NATSAddresses() {
			all = append(all, doctor.Reachable(ctx, "--nats", address))
		}
	}
	if ownCounts := m.member != nil && f.addr == ""; len(required) > 0 && !ownCounts {
		answers = answers[:len(required)]
	}
	switch best := doctor.Best(answers); {
	case best >= 0:
		return append(all, cluster.Check(ctx, addresses[best], answers[best])...)
	case len(required) == 0 && m.member != nil:
		return append(all, doctor.Finding{Level: doctor.Warning, Check: "port", Text: "coordinator " + f.ID + " is stopped, and knows no others", Remedy: "start it"})
	case len(required) == 0:
		return append(all, doctor.Finding{Level: doctor.OK, Check: "cluster", Text: "none found, so clocks and other machines are not checked; --addr names one"})
	case m.applicant:
		findings := doctor.BeforeJoining(ctx, required...)
		f.silent = findings[0].Level == doctor.Problem
		return append(all, findings...)
	}
	f.silent = true
	return append(all, cluster.Silent(ctx, required...)...)
}

// DoctorJSON is what `doctor -o json` prints.
type DoctorJSON struct {
	Problems int              `json:"problem_count"`
	Warnings int              `json:"warning_count"`
	Findings []doctor.Finding `json:"findings"`
}

// showFindings returns an error if one is a problem.
func showFindings(c *cobra.Command, o cli.Output, all []doctor.Finding) error {
	var rows [][]string
	count := map[doctor.Level]int{}
	for _, f := range all {
		count[f.Level]++
		rows = append(rows, []string{fmt.Sprintf("%-8s %-7s", f.Level, f.Check), printable.Text(f.Text)})
		if f.Remedy != "" {
			rows = append(rows, []string{fmt.Sprintf("%15s", "to do:"), printable.Text(f.Remedy)})
		}
	}
	result := DoctorJSON{count[doctor.Problem], count[doctor.Warning], all}
	err := o.Show(c, result, func(w io.Writer) error { return layout.Pairs(w, rows) })
	if err == nil && count[doctor.Problem] > 0 {
		err = fmt.Errorf("%d of %d checks found a problem: each finding says what to do", count[doctor.Problem], len(all))
	}
	return err
}

// Package doctorcmd implements `coordinator doctor`.
package doctorcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/serving"
	"convoy/cmd/internal/lab/doctor"
	"convoy/coordinator"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/kernels"
	"convoy/keys"
	"convoy/models"
	"convoy/train/source"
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
CPU. On a coordinator's machine, give it the flags or environment of
` + "`coordinator serve`" + `, which may or may not be running. Elsewhere give it --addr.
It changes nothing. The exit code is 1 if it finds a problem, and 0 if it finds
only warnings.`,
		Example: `  coordinator doctor --job examples/lenet.yaml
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
	c.Flags().StringVar(&f.addr, "addr", "", "coordinators of a cluster that must be running, host:port,…")
	c.Flags().StringVar(&f.role, "role", "", "this machine's role: coordinator, worker, user or admin (default: the key's role, else worker with --addr but no --store, else coordinator)")
	c.Flags().StringVar(&f.job, "job", "", "check that this machine has enough memory for this job file")
	inputs.OfferedFlags(c)
	o.Flag(c)
	return c
}

func (f *options) examine(c *cobra.Command) (all []doctor.Finding, err error) {
	cfg, err := f.Read(c.Flags())
	if err != nil {
		return nil, err
	}
	role := keys.Role(f.role)
	if role != "" && !slices.Contains(keys.Roles(), role) {
		return nil, failure.Usagef("--role %q: want coordinator, worker, user or admin", f.role)
	}
	need, err := f.need(c)
	if err != nil {
		return nil, err
	}
	tls := f.KeyFolder()
	if ring, err := keys.Open(tls); err == nil && f.OnePort() && !c.Flags().Changed("id") {
		f.ID = ring.Self().Name
	}
	if err := f.CheckPage(tls != "" || f.OnePort()); err != nil {
		return nil, err
	}
	if tls != "" {
		cfg.Keys, all = doctor.Key(tls, keys.Identity{Role: role, Name: f.ID})
	}
	switch {
	case role != "":
	case cfg.Keys != nil:
		role = cfg.Keys.Self().Role
	case f.addr != "" && !c.Flags().Changed("store"):
		role = keys.Worker
	default:
		role = keys.Coordinator
	}
	if server := role == keys.Coordinator || role == keys.Worker; server && tls == "" && !f.OnePort() {
		all = append(all, f.withoutKey(role, cfg, c.Flag("insecure").Value.String() == "true"))
	}
	all = append(all, doctor.CPU(kernels.Implementation(), os.Getenv(kernels.Variable) != "", runtime.GOMAXPROCS(0)))
	switch role {
	case keys.Coordinator:
		all = append(all, doctor.Memory("a coordinator here", host.Memory(), need.CoordinatorFor(1)))
		all = append(all, doctor.Disk(f.Store, f.MinFree)...)
	case keys.Worker:
		all = append(all, doctor.Memory("a worker here", host.Memory(), need.Worker))
	}
	network, err := f.network(c.Context(), cfg, doctor.Cluster{Role: role, Need: need.CoordinatorFor(1), Keys: cfg.Keys})
	return append(all, network...), err
}

func (f *options) need(c *cobra.Command) (models.Need, error) {
	if f.job == "" {
		return models.Need{}, nil
	}
	file, err := source.ReadJobFile(f.job, inputs.ReadingOverrides(c))
	if err != nil {
		return models.Need{}, err
	}
	j, err := source.Opener{}.Resolve(c.Context(), file)
	if err != nil {
		return models.Need{}, err
	}
	return models.NeedWithCheckpoints(j.Recipe, j.File.Checkpoint.Every)
}

// withoutKey says whether a server would start without --tls.
func (f *options) withoutKey(role keys.Role, cfg coordinator.Config, insecure bool) doctor.Finding {
	found := doctor.Finding{Level: doctor.OK, Check: "key", Text: "none, and loopback needs none"}
	if _, err := (cli.Security{}).Open(role, append(f.Addresses(cfg), f.addr)...); err != nil {
		found.Level, found.Text, found.Remedy = doctor.Problem, "none, so a "+string(role)+" does not start", err.Error()
		if insecure {
			found.Level, found.Text = doctor.Warning, "none, because of --insecure"
		}
	}
	return found
}

// network checks the ports of a coordinator that has not started, and the cluster if it runs.
func (f *options) network(ctx context.Context, cfg coordinator.Config, cluster doctor.Cluster) (all []doctor.Finding, err error) {
	required := cfg.Join
	if f.addr != "" {
		if required, err = client.Addresses(f.addr); err != nil {
			return nil, err
		}
	}
	addresses := slices.Clone(required)
	if cluster.Role == keys.Coordinator {
		addresses = append(addresses, cfg.Listen)
		for _, m := range cfg.Members {
			addresses = append(addresses, m.Address)
		}
	}
	answers := cluster.Ask(ctx, addresses...)
	if cluster.Role == keys.Coordinator && answers[len(required)].GetReplica() != f.ID {
		all = doctor.Free(f.Ports(cfg)...)
		cluster.Stopped = f.ID
	}
	for _, address := range cfg.NATSAddresses() {
		all = append(all, doctor.Reachable(ctx, "--nats", address))
	}
	if len(required) > 0 {
		answers = answers[:len(required)]
	}
	switch first := cmp.Or(answers...); {
	case first != nil:
		return append(all, cluster.Check(ctx, first)...), nil
	case len(required) > 0:
		f.silent = true
		return append(all, cluster.Silent(ctx, required...)...), nil
	}
	return append(all, doctor.Finding{Level: doctor.OK, Check: "cluster", Text: "none found, so clocks and other machines are not checked; --addr names one"}), nil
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

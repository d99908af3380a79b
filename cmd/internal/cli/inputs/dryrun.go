package inputs

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"convoy/cmd/internal/cli"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/job"
)

// This file prints a prepared job or sweep for the flag --dry-run: its settings, the origin of each
// setting, and its recipe. The commands that start jobs share it, so that their output is the same.
//
// The names of the JSON types are also those of their definitions in docs/output.schema.json.

// DryRunJSON is what `--dry-run -o json` prints for a job.
type DryRunJSON struct {
	JobFile          string          `json:"job_file"`
	Values           []job.Value     `json:"values"`
	Rules            []ruleJSON      `json:"rules"`
	EstimatedSeconds float64         `json:"estimated_seconds,omitempty"` // only of a job of `train`
	Recipe           json.RawMessage `json:"recipe"`
	RecipeHash       string          `json:"recipe_hash"`
	runs.DataJSON
	ModelChoice *runs.ModelChoiceJSON `json:"model_choice,omitempty"` // if the job's model was auto
	Warnings    []string              `json:"warnings,omitempty"`
}

func dryRunOf(j prepare.Job) DryRunJSON {
	return DryRunJSON{string(j.File.YAML()), j.File.Values(), rulesOf(j), 0, j.Recipe.Canonical(), j.Recipe.Hash().String(), runs.AboutSet(j.Set), runs.ModelChoiceOf(j.Choice), j.AllCautions().Lines()}
}

// ruleJSON is a rule of the resolver, and the keys whose defaults it has chosen.
type ruleJSON struct {
	Name   string   `json:"name"`
	Reason string   `json:"reason"`
	Keys   []string `json:"keys"`
}

// rulesOf returns the rules that have chosen a value of the job, in their order.
func rulesOf(j prepare.Job) []ruleJSON {
	rules := []ruleJSON{}
	for _, d := range j.Trace.Decisions {
		if len(d.Keys) > 0 {
			rules = append(rules, ruleJSON{d.Rule, d.Reason, d.Keys})
		}
	}
	return rules
}

// PrintDryRun prints a prepared job. The text is itself a job file: origins, rules, data and
// recipe are comments. They have their own lines, because scripts read the values with sed.
// Only JSON has the estimated duration, which may be 0, so the text is the same each time.
func PrintDryRun(w io.Writer, o cli.Output, j prepare.Job, estimated time.Duration) error {
	dry := dryRunOf(j)
	dry.EstimatedSeconds = estimated.Seconds()
	if o == cli.JSON {
		return cli.WriteJSON(w, dry)
	}
	pretty, err := json.MarshalIndent(dry.Recipe, "# ", "  ")
	if err != nil {
		return err
	}
	out := cli.Printer{To: layout.Raw(w)}
	out.Printf("%s\n", dry.JobFile)
	out.Err = cmp.Or(out.Err, printOrigins(w, j))
	printRules(&out, dry.Rules, layout.Room(w))
	printChoice(&out, dry.ModelChoice, layout.Room(w))
	out.Printf("\n# data %s\n# recipe %s\n# %s\n", dry.DataJSON, dry.RecipeHash, pretty)
	return out.Err
}

// printOrigins prints, as comments, the values of a job or of a sweep's trials by their origin.
func printOrigins(w io.Writer, jobs ...prepare.Job) error {
	has := map[job.Value]bool{} // the keys and origins, without values
	first := jobs[0].File.Values()
	for _, j := range jobs {
		for i, v := range j.File.Values() {
			if v.Value != first[i].Value {
				first[i].Value = "(depends on the trial)"
			}
			has[job.Value{Key: v.Key, Origin: v.Origin}] = true
		}
	}
	out := cli.Printer{To: layout.Raw(w)}
	row := func(from job.Origin, key, value string) {
		head := fmt.Sprintf("%-8s %-24s", from, key)
		for _, line := range layout.Wrap(value, layout.Room(w)-len("# "+head+" ")) {
			out.Printf("# %s %s\n", head, line)
			head = strings.Repeat(" ", len(head))
		}
	}
	row("ORIGIN", "KEY", "VALUE")
	for _, from := range []job.Origin{job.OriginTyped, job.OriginAuto, job.OriginPlan, job.OriginEffort, job.OriginRun, job.OriginWeights, job.OriginData, job.OriginModel} {
		for _, v := range first {
			if has[job.Value{Key: v.Key, Origin: from}] {
				row(from, v.Key, printable.Text(cmp.Or(v.Value, "none")))
			}
		}
	}
	out.Printf("# %-8s %s\n", job.OriginDefault, "all other keys")
	return out.Err
}

// printRules prints, as comments, which rule has chosen which keys, and why.
func printRules(out *cli.Printer, rules []ruleJSON, width int) {
	if len(rules) > 0 {
		out.Printf("\n# The rules that have chosen the defaults, in their order:\n")
	}
	for _, d := range rules {
		indent := ""
		for _, line := range layout.Wrap(fmt.Sprintf("%s sets %s, because %s.", d.Name, strings.Join(d.Keys, ", "), d.Reason), width-len("#   ")) {
			out.Printf("# %s%s\n", indent, line)
			indent = "  "
		}
	}
}

// printChoice prints, as comments, how the model auto has chosen the network. It prints nothing for nil.
func printChoice(out *cli.Printer, c *runs.ModelChoiceJSON, width int) {
	if c == nil {
		return
	}
	var table strings.Builder
	cli.PrintChoice(&cli.Printer{To: layout.Screen{Stream: &table, Width: width - len("# ")}}, c)
	out.Printf("\n")
	for line := range strings.Lines(table.String()) {
		out.Printf("# %s", line)
	}
}

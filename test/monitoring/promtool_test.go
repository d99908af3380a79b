//go:build long

package monitoring

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"convoy/test/clustertest"
)

const (
	top     = "../../"
	shipped = top + "deploy/monitoring/"
)

type object = map[string]any

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	b, err := os.ReadFile(path)
	must(t, err)
	return string(b)
}

func promtool(t *testing.T, stdin string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Getenv("PROMTOOL"), args...)
	cmd.Stdin = strings.NewReader(stdin)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool %v: %v\n%s", args, err, out)
	}
}

// history has scrapes of a cluster at rest. Each stands for a quarter of an hour.
type history struct {
	pages   []string
	scrapes []map[string]string // values by series
}

var sample = regexp.MustCompile(`(?m)^(convoy_\w+|up)(?:\{(.*)\})? (\S+)$`)

// scrape records the metrics of all processes. The alerts see each scrape for a quarter of an hour, so it first
// waits for a steady state: one coordinator leads, and it knows which of the others keep up with its log.
func (h *history) scrape(c *clustertest.Cluster, survivableFailures int) {
	settled := fmt.Sprintf("convoy_survivable_failures %d", survivableFailures)
	c.Eventually("scrape in which exactly one coordinator shows the jobs and "+settled, func(context.Context) bool {
		pages, values := scrapeAll(c)
		all := strings.Join(pages, "")
		if strings.Count(all, "# TYPE convoy_job_step ") != 1 || !strings.Contains(all, "\nconvoy_leader 1\n") || !strings.Contains(all, "\n"+settled+"\n") {
			return false
		}
		h.pages, h.scrapes = append(h.pages, pages...), append(h.scrapes, values)
		return true
	})
}

// scrapeAll adds the labels of the shipped prometheus.yml to the series.
func scrapeAll(c *clustertest.Cluster) (pages []string, values map[string]string) {
	values = map[string]string{}
	take := func(job, instance string, p *clustertest.Process) {
		page := "up 0"
		if p != nil {
			page = p.Scrape()
			pages, page = append(pages, page), page+"up 1"
		}
		for _, m := range sample.FindAllStringSubmatch(page, -1) {
			values[fmt.Sprintf(`%s{cluster="convoy",job=%q,instance=%q,%s}`, m[1], job, instance, m[2])] = m[3]
		}
	}
	for _, m := range c.Members {
		take("convoy-coordinator", m.ID, c.Replicas[m.ID])
	}
	for id, w := range c.Workers {
		take("convoy-worker", id, w)
	}
	return pages, values
}

// check lints the pages, and evaluates the shipped rules and then the queries on them.
func (h *history) check(t *testing.T, queries []object) {
	for _, page := range h.pages {
		promtool(t, page, "check", "metrics")
	}
	series := map[string][]string{}
	for i, values := range h.scrapes {
		for name, value := range values {
			if series[name] == nil {
				series[name] = slices.Repeat([]string{"stale _x14"}, len(h.scrapes))
			}
			series[name][i] = strings.TrimSpace(strings.Repeat(value+" ", 15))
		}
	}
	var input []object
	for name, values := range series {
		input = append(input, object{"series": name, "values": strings.Join(values, " ")})
	}
	rules, err := filepath.Abs(shipped + "alerts.yml")
	must(t, err)
	file, err := json.Marshal(object{"rule_files": []string{rules}, "tests": []object{{"interval": "1m", "input_series": input, "promql_expr_test": queries}}})
	must(t, err)
	path := filepath.Join(t.TempDir(), "test.yml")
	must(t, os.WriteFile(path, file, 0o644))
	promtool(t, "", "test", "rules", path)
}

// query expects exactly these series, each with the value 1.
func query(expr, at string, series ...string) object {
	var samples []object
	for _, labels := range series {
		samples = append(samples, object{"labels": labels, "value": 1})
	}
	return object{"expr": expr, "eval_time": at, "exp_samples": samples}
}

func firing(at string, alerts ...string) object {
	return query(`count by (alertname, instance, job_id) (ALERTS{alertstate="firing"})`, at, alerts...)
}

// dashboardQueries expects data from each panel in the half hour before a time.
func dashboardQueries(t *testing.T, at string) (all []object) {
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	must(t, json.Unmarshal([]byte(read(t, shipped+"dashboard.json")), &dashboard))
	variables := strings.NewReplacer("$cluster", "convoy", "$job_id", ".*", "$__rate_interval", "4m", " or vector(0)", "")
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			all = append(all, query("group(count_over_time(("+variables.Replace(target.Expr)+")[30m:1m]))", at, "{}"))
		}
	}
	if len(all) == 0 {
		t.Error("the dashboard has no query")
	}
	return all
}

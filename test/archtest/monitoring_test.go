package archtest

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// The test of package metrics compares docs/reference/metrics.md with the pages.
func TestAlertsAndDashboardAgreeWithTheDocs(t *testing.T) {
	const shipped = "deploy/monitoring/"
	read := func(name string) string {
		content, err := os.ReadFile(top + "/" + name)
		if err != nil {
			t.Fatal(err)
		}
		return string(content)
	}
	alerts, reference := read(shipped+"alerts.yml"), read("docs/reference/metrics.md")
	for _, name := range regexp.MustCompile(`convoy_\w+`).FindAllString(alerts+read(shipped+"dashboard.json"), -1) {
		if !strings.Contains(reference, "| `"+name+"` |") {
			t.Errorf("there is no metric %s", name)
		}
	}
	for _, rule := range strings.Split(alerts, "- alert: ")[1:] {
		name := strings.Fields(rule)[0]
		if !strings.Contains(rule, "remedy: ") || !strings.Contains(read(shipped+"alerts_test.yml"), name) || !strings.Contains(read("docs/guides/monitor.md"), name) {
			t.Errorf("%s needs a remedy, a test and a line in the docs", name)
		}
	}
}

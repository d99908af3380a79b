package stories

import (
	"strings"
	"testing"

	"convoy/client"
	"convoy/internal/prepare"
	"convoy/internal/test/testenv"
	"convoy/job"
	"convoy/keys"
	"convoy/test/clustertest"
)

// A teacher that cannot be fetched from the cluster is reported with its true cause only.
func TestTeacherOfAnotherUser(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 1, Workers: 1, Keys: true})
	ctx, _ := testenv.PatientContext(t)
	ada := c.Dial(c.Authority.Key(keys.User, "ada"))
	adas, err := ada.Submit(ctx, client.Submission{
		RequestID: "the-teacher-of-ada", Owner: "ada", File: []byte(clustertest.Job(1, 1)), Data: clustertest.Small(),
	})
	c.Must(err, "submit")
	c.WaitDone(adas.Job)

	bob := c.Authority.Key(keys.User, "bob")
	opener := prepare.Opener{
		Cluster: func(do func(*client.Client) error) error { return do(c.Dial(bob)) },
	}
	for teacher, want := range map[string]string{
		adas.Job: "teacher: job " + adas.Job + " belongs to ada, not to bob",
		"absent": `there is no job "absent"`,
	} {
		f, err := job.Parse([]byte("model: lenet-relu\ndata: digits\n"), "job.yaml", "teacher.from="+teacher)
		c.Must(err, "parse")
		if _, err = opener.Job(ctx, f); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("teacher %s: %v, want %q", teacher, err, want)
		}
	}
}

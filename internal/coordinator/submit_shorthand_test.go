package coordinator

import (
	"errors"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/ps/control"
)

func TestSubmitWithSettingsOnly(t *testing.T) {
	c := startCluster(t, 2)
	submit := func(req *api.SubmitRequest) (*api.JobStatus, error) {
		reply, err := c.jobs("r2").Submit(c.ctx(), req) // a follower
		return reply.GetJob(), err
	}
	settings := &api.SubmitRequest{Set: []string{"model=lenet-relu", "data=digits", "epochs=7"}}
	_, err := submit(settings)
	wantError(t, err, "upgrade all coordinators") // the leader may not know the field yet
	c.group.apply(&api.Entry{Body: &api.Entry_ClusterUpgrade{ClusterUpgrade: &api.ClusterUpgrade{Version: control.MaxLogVersion}}})
	first, errFirst := submit(settings)
	second, errSecond := submit(settings)
	if err := errors.Join(errFirst, errSecond); err != nil || first.Job == second.Job {
		t.Fatalf("two calls without a request ID give the jobs %s and %s: %v", first.GetJob(), second.GetJob(), err)
	}
	if file := string(c.group.fsm.Job(first.Job).Submit.JobFile); !strings.Contains(file, "epochs: 7\n") {
		t.Errorf("the job file lacks the setting:\n%s", file)
	}
	for want, req := range map[string]*api.SubmitRequest{
		"epocs":                       {Set: []string{"epocs=3"}},
		"set changes data":            {BaseJob: first.Job, Set: []string{"data.validation=0.2"}},
		"base_job gives the job file": {BaseJob: first.Job, JobFile: []byte(digitsJob)},
	} {
		_, err := submit(req)
		wantCode(t, err, codes.InvalidArgument)
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	_, err = submit(&api.SubmitRequest{BaseJob: "absent"})
	wantCode(t, err, codes.NotFound)
}

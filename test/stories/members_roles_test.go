package stories

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"convoy/api"
	"convoy/client"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/job"
	"convoy/keys"
	"convoy/test/clustertest"
	"convoy/test/testkeys"
)

// The calls that each role may make, apart from the table that the coordinators use.
const (
	workerCalls = "Status Held Machine Refresh FetchGradient FetchState FetchManifest FetchShard FetchExamples FindSet ShareFeatures JoinSwarm"
	userCalls   = "Status Held Machine Refresh FetchShard Submit SubmitSweep List Watch Logs Rows Sweep WatchSweep ListSweeps Cluster MissingShards PutShard KnownImages PutPatch PlaceSet Usage CreatePersonalToken CancelJobs"
	ownerCalls  = userCalls + " Cancel Pause Resume UpdateJob Label Model CancelSweep DeleteJobs FetchCheckpoint FetchManifest PutNames FetchNames HeldOut"
	adminCalls  = ownerCalls + " AddReplica RemoveReplica TransferLeader DeleteData Retain Revoke Backup EnableTokens CreateToken ListTokens RevokeTokens Evict FindMachines ChangeDrains"
)

// TestRoles makes every call of the API with every kind of key, at a follower. All calls are
// about ada's job, sweep and data.
func TestRoles(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Keys: true})
	ctx, moved := testenv.PatientContext(t)
	a, fields := c.Authority, adasThings(ctx, c)
	follower := c.Follower()
	at := func(ring *keys.Ring) grpc.ClientConnInterface { return c.Dial(ring).Connections()[follower[1]-'1'] }

	revoked := at(a.Key(keys.Admin, "gone"))
	c.Eventually("a list before the revocation", func(ctx context.Context) bool {
		_, err := api.NewJobsClient(revoked).List(ctx, &api.ListRequest{})
		return err == nil
	})
	c.Must(c.Client.Revoke(ctx, a.Revoked("gone")), "revoke")
	c.Eventually("the open connection ends", func(ctx context.Context) bool {
		_, err := api.NewReplicasClient(revoked).Held(ctx, &api.HeldRequest{})
		return err != nil
	})

	ctx = metadata.AppendToOutgoingContext(ctx, "convoy-caller", "coordinator r1")
	for name, test := range map[string]struct {
		conn    grpc.ClientConnInterface
		may     string
		refusal codes.Code
	}{
		"no key":            {at(nil), "", codes.Unavailable},
		"another authority": {at(testkeys.New(t).Key(keys.Admin, "root")), "", codes.Unavailable},
		"expired":           {at(a.KeyFor(keys.Admin, "old", -time.Hour)), "", codes.Unavailable},
		"revoked":           {revoked, "", codes.Unavailable},
		"worker":            {at(a.Key(keys.Worker, "lab")), workerCalls, codes.PermissionDenied},
		"another user":      {at(a.Key(keys.User, "bob")), userCalls, codes.PermissionDenied},
		"owner":             {at(a.Key(keys.User, "ada")), ownerCalls, codes.PermissionDenied},
		"admin":             {at(a.Key(keys.Admin, "root")), adminCalls, codes.PermissionDenied},
		"coordinator":       {at(a.Key(keys.Coordinator, "r1")), "all", codes.PermissionDenied},
	} {
		fields["worker"] = map[string]string{"worker": "lab", "coordinator": "r1-worker"}[name]
		for _, m := range allCalls() {
			may := test.may == "all" || slices.Contains(strings.Fields(test.may), string(m.Name()))
			err := call(ctx, test.conn, m, fields)
			// Only a leader can refuse a call about another's job, and there is none during an election.
			for !may && test.refusal == codes.PermissionDenied && status.Code(err) == codes.Unavailable {
				c.Leader()
				err = call(ctx, test.conn, m, fields)
			}
			moved()
			if code := status.Code(err); (code != test.refusal) != may || code == codes.Unimplemented {
				t.Errorf("%s, %s: %v; allowed: %v", name, m.Name(), err, may)
			}
		}
	}
	var err error
	features := api.NewFeaturesClient(at(a.Key(keys.Worker, "lab")))
	c.Eventually("an answer of the leader", func(ctx context.Context) bool {
		_, err = features.ShareFeatures(ctx, &api.ShareFeaturesRequest{Worker: "other"})
		return status.Code(err) != codes.Unavailable
	})
	if status.Code(err) != codes.PermissionDenied {
		t.Errorf("features in another worker's name: %v", err)
	}
	if reason := c.Status(fields["job"].(string)).Reason; reason != "cancelled by user ada" {
		t.Errorf("the job was %q", reason)
	}
}

// adasThings submits a job and a sweep in another's name, and returns the fields of requests
// about them.
func adasThings(ctx context.Context, c *clustertest.Cluster) map[protoreflect.Name]any {
	ada, set := c.Dial(c.Authority.Key(keys.User, "ada")), clustertest.Small()
	s := client.Submission{RequestID: "a-request-of-ada-1", File: []byte(clustertest.Job(1, 1) + "priority: 1"), Data: set, Owner: "bob"}
	if _, err := ada.Submit(ctx, s); err == nil || !strings.Contains(err.Error(), "ask an admin") {
		c.T.Errorf("a user's job with a priority: %v", err)
	}
	s.File = []byte(clustertest.Job(1, 1))
	j, err := ada.Submit(ctx, s)
	c.Must(err, "submit")
	_, err = ada.Cancel(ctx, j.Job)
	c.Must(err, "cancel")
	var sweep *api.SweepRecord
	c.Eventually("a leader to take the sweep", func(ctx context.Context) bool {
		sweep, err = api.NewExperimentsClient(ada.Connections()[0]).SubmitSweep(ctx, &api.SubmitSweepRequest{
			RequestId: "a-request-of-ada-2", Owner: "bob", Plan: &api.SweepPlan{Name: "s", Metric: job.MetricLoss, Keys: []string{"seed"}},
			Trials: []*api.TrialRequest{{JobFile: s.File, Values: []string{"1"}}}, Manifests: [][]byte{set.Manifest.Canonical()},
		})
		return status.Code(err) != codes.Unavailable
	})
	c.Must(err, "sweep")
	manifest := set.Manifest.Digest()
	c.Eventually("all coordinators know the job", func(ctx context.Context) bool {
		return !slices.ContainsFunc(ada.Connections(), func(conn grpc.ClientConnInterface) bool {
			_, err := api.NewShardsClient(conn).FetchManifest(ctx, &api.FetchManifestRequest{Digest: manifest[:]})
			return err != nil
		})
	})
	_, err = ada.Retain(ctx, &api.RetainRequest{})
	c.Must(err, "show the retention")
	return map[protoreflect.Name]any{
		"job": j.Job, "jobs": j.Job, "sweep": sweep.Sweep, "digest": manifest[:], "dry_run": true, "id": "nobody",
		"policy": (&api.Retention{MaxJobs: 1}).ProtoReflect(),
	}
}

func allCalls() (all []protoreflect.MethodDescriptor) {
	protoregistry.GlobalFiles.RangeFilesByPackage(api.File_jobs_proto.Package(), func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			methods := f.Services().Get(i).Methods()
			for j := range methods.Len() {
				all = append(all, methods.Get(j))
			}
		}
		return true
	})
	return all
}

// call sends a request with those of the fields that it has, and waits for the first answer.
func call(ctx context.Context, conn grpc.ClientConnInterface, m protoreflect.MethodDescriptor, fields map[protoreflect.Name]any) error {
	req := dynamicpb.NewMessage(m.Input())
	for name, value := range fields {
		switch f := m.Input().Fields().ByName(name); {
		case f == nil:
		case f.IsList() && f.Message() != nil: // TestUsersControlOnlyTheirOwnJobs covers the jobs of CancelJobs
		case f.IsList():
			req.Mutable(f).List().Append(protoreflect.ValueOf(value))
		default:
			req.Set(f, protoreflect.ValueOf(value))
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name()))
	if err != nil {
		return err
	}
	_ = stream.SendMsg(req) // RecvMsg has the cause
	return stream.RecvMsg(dynamicpb.NewMessage(m.Output()))
}

func TestAClientRenewsItsKey(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Keys: true})
	ring := c.Authority.KeyFor(keys.User, "ada", 30*time.Second)
	ada, first := c.Dial(ring), ring.Expires()
	c.Eventually("the key is renewed", func(ctx context.Context) bool { return ada.RefreshKey(ctx) == nil && ring.Expires().After(first) })
	saved := c.Authority.Key(keys.User, "ada")
	if _, err := c.Dial(saved).List(t.Context()); err != nil || !saved.Expires().After(first) {
		t.Errorf("the saved key lasts until %v, the first until %v: %v", saved.Expires(), first, err)
	}
}

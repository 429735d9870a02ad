package main

import (
	"context"
	"fmt"
	"os"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// tailer reads the role's partition from its beginning, read_committed, for as long as the member lives.
type tailer struct {
	client    *kgo.Client
	topic     string
	partition int32

	mutex    sync.Mutex
	state    roleState
	position int64 // Behind the last record or marker read.
	changed  chan struct{}
}

func newTailer(client *kgo.Client, given settings) *tailer {
	return &tailer{
		client:    client,
		topic:     given.Topic,
		partition: given.Partition,
		state:     roleState{role: given.Role, registrations: map[string]registration{}},
		changed:   make(chan struct{}),
	}
}

// run tails the partition for ever. It returns only with what no port goes on after.
func (t *tailer) run(ctx context.Context) error {
	for {
		fetches := t.client.PollFetches(ctx)
		fetches.EachError(func(topic string, partition int32, err error) {
			fmt.Fprintf(os.Stderr, "reading %s-%d: %v\n", topic, partition, err)
		})
		if err := t.fold(fetches.Records()); err != nil {
			return err
		}
	}
}

func (t *tailer) fold(records []*kgo.Record) error {
	if len(records) == 0 {
		return nil
	}
	t.mutex.Lock()
	defer t.mutex.Unlock()
	for _, record := range records {
		if !record.Attrs.IsControl() {
			if err := t.state.apply(record.Offset, record.Key, record.Value); err != nil {
				return err
			}
		}
		t.position = record.Offset + 1
	}
	close(t.changed)
	t.changed = make(chan struct{})
	return nil
}

// look calls `by` with the state as it is now, and returns a channel that closes when more was read.
func (t *tailer) look(by func(*roleState)) <-chan struct{} {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	by(&t.state)
	return t.changed
}

// passed returns when everything below `offset` was read.
func (t *tailer) passed(ctx context.Context, offset int64) error {
	for {
		t.mutex.Lock()
		position, changed := t.position, t.changed
		t.mutex.Unlock()
		if position >= offset {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// catchUp returns when everything below the last stable offset of now was read.
func (t *tailer) catchUp(ctx context.Context) error {
	const latest = -1
	const readCommitted = 1
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID = -1
	request.IsolationLevel = readCommitted
	topic := kmsg.NewListOffsetsRequestTopic()
	topic.Topic = t.topic
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Partition = t.partition
	partition.Timestamp = latest
	topic.Partitions = append(topic.Partitions, partition)
	request.Topics = append(request.Topics, topic)
	response, err := request.RequestWith(ctx, t.client)
	if err != nil {
		return err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return fmt.Errorf("ListOffsets of %s-%d returned nothing", t.topic, t.partition)
	}
	end := response.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(end.ErrorCode); err != nil {
		return err
	}
	return t.passed(ctx, end.Offset)
}

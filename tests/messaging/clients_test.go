package messaging

// The same consumer and producer in each client of Kafka.

import (
	"context"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	address, topic, group = "kafka.invalid:9092", "parcels", "post"
	session               = 10 * time.Second
)

type handler = func(value string, commit func())

type client struct {
	name    string
	consume func(ctx context.Context, handle handler) error
	produce func(ctx context.Context, topic, key, value string) error
}

var clients = []client{
	{"kafka-go", consumeByKafkaGo, produceByKafkaGo},
	{"sarama", consumeBySarama, produceBySarama},
	{"franz-go", consumeByFranz, produceByFranz},
}

func consumeByKafkaGo(ctx context.Context, handle handler) error {
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: []string{address}, Topic: topic, GroupID: group, SessionTimeout: session, RebalanceTimeout: session,
	})
	defer reader.Close()
	for {
		message, err := reader.FetchMessage(ctx)
		if err != nil {
			return err
		}
		handle(string(message.Value), func() { reader.CommitMessages(ctx, message) })
	}
}

// produceByKafkaGo waits for no acknowledgement, which is that client's default.
func produceByKafkaGo(ctx context.Context, topic, key, value string) error {
	writer := kafka.Writer{Addr: kafka.TCP(address), Topic: topic, AllowAutoTopicCreation: true, Compression: kafka.Gzip}
	defer writer.Close()
	return writer.WriteMessages(ctx, kafka.Message{Key: []byte(key), Value: []byte(value)})
}

func consumeBySarama(ctx context.Context, handle handler) error {
	config := sarama.NewConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.AutoCommit.Enable = false
	config.Consumer.Group.Rebalance.Timeout = session
	config.Consumer.MaxWaitTime = 5 * time.Second
	consumer, err := sarama.NewConsumerGroup([]string{address}, group, config)
	if err != nil {
		return err
	}
	defer consumer.Close()
	for err == nil && ctx.Err() == nil {
		err = consumer.Consume(ctx, []string{topic}, claims(handle))
	}
	return err
}

type claims handler

func (claims) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (claims) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (handle claims) ConsumeClaim(s sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		handle(string(message.Value), func() {
			s.MarkMessage(message, "")
			s.Commit()
		})
	}
	return nil
}

func produceBySarama(_ context.Context, topic, key, value string) error {
	producer, err := sarama.NewSyncProducer([]string{address}, nil)
	if err != nil {
		return err
	}
	defer producer.Close()
	_, _, err = producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Key: sarama.StringEncoder(key), Value: sarama.StringEncoder(value)})
	return err
}

func consumeByFranz(ctx context.Context, handle handler) error {
	consumer, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics(topic), kgo.ConsumerGroup(group),
		kgo.DisableAutoCommit(), kgo.SessionTimeout(session), kgo.RebalanceTimeout(session))
	if err != nil {
		return err
	}
	defer consumer.Close()
	for ctx.Err() == nil {
		for _, record := range consumer.PollFetches(ctx).Records() {
			handle(string(record.Value), func() { consumer.CommitRecords(ctx, record) })
		}
	}
	return nil
}

func produceByFranz(ctx context.Context, topic, key, value string) error {
	producer, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.AllowAutoTopicCreation())
	if err != nil {
		return err
	}
	defer producer.Close()
	return producer.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value)}).FirstErr()
}

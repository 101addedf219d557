# ruby-kafka, which manages topics with version 0 of each request: ruby_kafka.rb BOOTSTRAP [TOPIC]
# With TOPIC it only prints the values from offset 0, and fails instead of resetting the offset.
require "kafka"

def expect(what, got, wanted)
  abort "#{what}: #{got.inspect}, not #{wanted.inspect}" unless got == wanted
end

def consume(kafka, count)
  consumer = kafka.consumer(group_id: "ruby-group")
  consumer.subscribe("ruby")
  values = []
  consumer.each_message do |message|
    values << message.value.to_i
    consumer.stop if values.size == count
  end
  values
end

kafka = Kafka.new([ARGV[0]], client_id: "ruby-kafka")
if ARGV[1]
  puts kafka.fetch_messages(topic: ARGV[1], partition: 0, offset: 0).map(&:value)
  exit
end
kafka.create_topic("ruby", num_partitions: 1, config: { "retention.ms" => "7200000" })
expect "settings", kafka.describe_topic("ruby", ["retention.ms"]), { "retention.ms" => "7200000" }
kafka.alter_topic("ruby", "retention.ms" => "9000000")

# The second member must start where the first one has committed.
[0...12, 12...20].each do |numbers|
  numbers.each { |number| kafka.deliver_message(number.to_s, topic: "ruby", retries: 10) }
  expect "values", consume(kafka, numbers.size), numbers.to_a
end
expect "altered settings", kafka.describe_topic("ruby", ["retention.ms"]), { "retention.ms" => "9000000" }
expect "last offset", kafka.last_offset_for("ruby", 0), 19
kafka.delete_topic("ruby")

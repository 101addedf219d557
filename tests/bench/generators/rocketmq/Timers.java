import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageQueue;

/**
 * Timers NAMESERVER TOPIC COUNT LEAD_MS SPREAD_MS: sends timer messages of 100 bytes that are due LEAD_MS from now, and waits for them.
 * Prints "seconds SENDING DELIVERING". RocketMQ may deliver up to a second early, so the second time begins with the first delivery.
 */
public class Timers {
    private static final int SENDERS = 16; // timer messages cannot be batched

    private static List<MessageQueue> createQueues(DefaultMQProducer producer, String topic) throws Exception {
        for (int attempt = 0;; attempt++) {
            try {
                producer.send(new Message(topic, new byte[1]));
                return producer.fetchPublishMessageQueues(topic);
            } catch (Exception notRegisteredYet) {
                if (attempt == 100)
                    throw notRegisteredYet;
                Thread.sleep(200);
            }
        }
    }

    @SuppressWarnings("deprecation")
    private static long stored(DefaultMQProducer producer, List<MessageQueue> queues) throws Exception {
        long sum = 0;
        for (MessageQueue queue : queues)
            sum += producer.maxOffset(queue);
        return sum;
    }

    private static void send(DefaultMQProducer producer, String topic, long count, long dueMs, int spreadMs) throws Exception {
        AtomicLong left = new AtomicLong(count);
        List<Callable<Void>> senders = new ArrayList<>();
        for (int i = 0; i < SENDERS; i++) {
            senders.add(() -> {
                while (left.getAndDecrement() > 0) {
                    Message message = new Message(topic, new byte[100]);
                    message.setDeliverTimeMs(dueMs + ThreadLocalRandom.current().nextInt(spreadMs));
                    producer.send(message);
                }
                return null;
            });
        }
        ExecutorService pool = Executors.newFixedThreadPool(SENDERS);
        for (Future<Void> sender : pool.invokeAll(senders))
            sender.get();
    }

    private static void measure(String[] arguments) throws Exception {
        DefaultMQProducer producer = new DefaultMQProducer("timers");
        producer.setNamesrvAddr(arguments[0]);
        producer.setSendMsgTimeout(60000);
        producer.setMqClientApiTimeout(60000);
        producer.start();
        List<MessageQueue> queues = createQueues(producer, arguments[1]);
        long count = Long.parseLong(arguments[2]);
        long began = System.currentTimeMillis();
        long dueMs = (began + Long.parseLong(arguments[3])) / 1000 * 1000 + 1100; // all in one slot of the timer wheel
        send(producer, arguments[1], count, dueMs, Integer.parseInt(arguments[4]));
        long sent = System.currentTimeMillis();
        long before = stored(producer, queues);
        if (sent > dueMs - 1100) {
            System.out.println("late " + (sent - began) / 1e3);
            return;
        }
        while (stored(producer, queues) == before)
            Thread.sleep(10);
        long first = System.nanoTime();
        while (stored(producer, queues) < before + count)
            Thread.sleep(50);
        System.out.println("seconds " + (sent - began) / 1e3 + " " + (System.nanoTime() - first) / 1e9);
    }

    public static void main(String[] arguments) {
        try {
            measure(arguments);
            System.exit(0);
        } catch (Exception error) {
            for (Throwable cause = error; cause != null; cause = cause.getCause())
                System.err.println(cause);
            System.exit(1);
        }
    }
}

import org.apache.rocketmq.store.ha.DefaultHAService;

/** RocketMQ's replication service would listen on all addresses, whatever bindAddress says. A single broker does not need it. */
public class NoReplication extends DefaultHAService {
    @Override
    public void start() {
    }
}

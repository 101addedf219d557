import java.lang.reflect.Method;
import java.lang.reflect.Parameter;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.InvocationInterceptor;
import org.junit.jupiter.api.extension.LifecycleMethodExecutionExceptionHandler;
import org.junit.jupiter.api.extension.ReflectiveInvocationContext;
import org.opentest4j.TestAbortedException;

/** Aborts every case except those whose parameters choose Streams groups (KIP-1071). */
public class NewProtocolOnly implements InvocationInterceptor, LifecycleMethodExecutionExceptionHandler {
    private static boolean choosesNewProtocol(ReflectiveInvocationContext<Method> call) {
        Parameter[] parameters = call.getExecutable().getParameters();
        for (int i = 0; i < parameters.length; i++) {
            String value = String.valueOf(call.getArguments().get(i));
            if (parameters[i].getName().contains("Protocol") && (value.equals("true") || value.equalsIgnoreCase("streams")))
                return true;
        }
        return false;
    }

    @Override
    public void interceptTestMethod(Invocation<Void> test, ReflectiveInvocationContext<Method> call, ExtensionContext context) throws Throwable {
        if (!choosesNewProtocol(call)) throw new TestAbortedException("uses the classic protocol");
        test.proceed();
    }

    @Override
    public void interceptTestTemplateMethod(Invocation<Void> test, ReflectiveInvocationContext<Method> call, ExtensionContext context)
        throws Throwable {
        interceptTestMethod(test, call, context);
    }

    /** The cleanup after an aborted case may fail, because the case has created nothing. */
    @Override
    public void handleAfterEachMethodExecutionException(ExtensionContext context, Throwable error) throws Throwable {
        if (!(context.getExecutionException().orElse(null) instanceof TestAbortedException)) throw error;
    }
}

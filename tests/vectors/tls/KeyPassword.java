import java.io.*;
import java.security.KeyStore;

/** Writes two-keys.p12, whose key password differs from the store password.  Run by make.sh. */
public class KeyPassword {
    public static void main(String[] arguments) throws Exception {
        char[] ofStore = "store-secret".toCharArray(), ofKey = "key-secret".toCharArray();
        KeyStore from = KeyStore.getInstance(new File("two-keys.jceks"), ofStore), to = KeyStore.getInstance("PKCS12");
        to.load(null, null);
        for (String alias : new String[] {"ec", "rsa"})
            to.setKeyEntry(alias, from.getKey(alias, ofKey), ofKey, from.getCertificateChain(alias));
        try (OutputStream out = new FileOutputStream("two-keys.p12")) {
            to.store(out, ofStore);
        }
    }
}
